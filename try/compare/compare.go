// Package compare has the terms and the report of divvy compare, which shows whether divvy would send the
// same data as the collector that runs now.
//
//	configuration ─► trial ─► Sample ─► series.Recorder ◄─ Prometheus' API ─┬─► Section ─► Report
//	                      └─► Line ───► lines.Recorder ◄── Loki's API ──────┘
//
// Invariant: an item differs only if no edge of the period and no change of the targets explains it.
package compare

import (
	"net/http"
	"net/url"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/telemetry/selector"
)

// A Sample is a value that a writer would send, after all its rules and external labels.
type Sample struct {
	Tenant      string
	Labels      labels.Labels
	Time        int64   // Unix ms
	Value       float64 // the count of a native histogram; may be a staleness marker
	IsHistogram bool
}

// A Line is a log line that a writer would send.
type Line struct {
	Tenant   string
	Labels   labels.Labels
	Metadata labels.Labels
	Time     int64 // Unix ns; the time of reading, unless the source or a stage has set it
	Text     string
}

// A Target is one that the trial has scraped, whether or not its series have reached a writer.
type Target struct {
	Labels     labels.Labels
	Interval   time.Duration
	IsDown     bool // its last scrape has failed
	IsEmbedded bool // it is an exporter in the collector
	IsLeftOut  bool // it is the present collector, or the receiver
}

// Options say where and for which data the output of the present collector is read.
type Options struct {
	URL    *url.URL     // the base of the query API
	Client *http.Client // adds the credentials, but not the tenant

	Selector   selector.Selector // empty: the jobs and hosts that the trial has seen
	Ignored    []string          // further labels that the receiver adds to series, or removes
	Start, End time.Time         // of the trial; the receiver has had time to get the data up to End
	Progress   func(line string)

	Targets  []Target      // at the end of the trial
	External labels.Labels // of the writer
	Tenants  []string      // of the endpoints, which are queried even if the trial sends nothing to them
}
