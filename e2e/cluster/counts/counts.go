// Package counts defines the reports that the workload serves to the cluster tests.
package counts

import (
	"time"

	"github.com/divvy-collector/divvy/testkit/testbed"
)

// Port is the port on which every pod of the workload listens.
const Port = 8080

// Produced is the report of a pod that serves targets and writes lines.
type Produced struct {
	Scrapes map[string][]testbed.Scrape // by TargetName; By is the address of the scraper
	Lines   int                         // lines written so far, numbered from 1
}

// Received is the report of the receiver.
type Received struct {
	Counters map[string][]Sample    // testbed_scrapes_total, by TargetName
	Up       map[string][]Sample    // up, by TargetName of the labels pod and instance
	Lines    map[string]map[int]int // how often each line is stored, by writer and number
	Resent   []Resend
}

// A Sample is a sample that was sent to the receiver.
type Sample struct {
	Time    time.Time
	Value   uint64
	Stale   bool `json:",omitempty"` // a staleness marker, without a value
	Written int  // how often it was accepted; 0: it was rejected
}

// A Resend is a request with lines that were already stored, with the same time and text.
type Resend struct {
	Time  time.Time
	From  string // address of the sender
	Lines int
}

// TargetName identifies one of the targets of a pod.
func TargetName(pod, target string) string { return pod + "/" + target }
