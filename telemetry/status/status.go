// Package status is the vocabulary in which components tell people what they
// are doing: their targets, their scrapes, the endpoints they deliver to.
//
// The types are plain values with the names that the HTTP API gives them. They
// are filled by the packages that do the work, carried unchanged by reports
// between nodes, and shown by pages and commands.
//
// Invariant: nothing here holds a secret. URLs and labels come without
// passwords: see HidePasswords and HideLabels.
package status

import (
	"time"

	"github.com/divvy-collector/divvy/fleet/owner"
	"github.com/divvy-collector/divvy/telemetry"
)

// Health of a target.
const (
	Unknown = "unknown" // not scraped yet by this node
	Up      = "up"
	Down    = "down"
)

// A Target is something that a component scrapes, or that another node of the
// cluster scrapes for it. What comes after Clustered is of the last scrape by
// this node; on a node that has not scraped it, Health is Unknown and the rest
// is zero.
type Target struct {
	Component string           `json:"component"` // ID, e.g. prometheus.scrape.default
	Key       owner.Key        `json:"key,string"`
	Foreign   owner.Key        `json:"foreign,string,omitempty"` // by which nodes of other software know it; zero: by Key
	Fetch     owner.Key        `json:"fetch,string,omitempty"`   // as in owner.Spot
	Place     owner.Place      `json:"place,omitzero"`
	Job       string           `json:"job"`
	URL       string           `json:"url"`
	Labels    telemetry.Labels `json:"labels"` // that its series get
	Interval  time.Duration    `json:"interval"`
	Clustered bool             `json:"clustered"`     // shared out among the nodes; else each node scrapes it
	Own       bool             `json:"own,omitempty"` // of an exporter in the node's own process, which nobody else can fetch

	Health    string `json:"health"`
	WireBytes int    `json:"-"` // of the last body before it was inflated; only the node itself knows it
	Scrape
}

// Owner returns who serves the slot of t at a time, by view.
func (t *Target) Owner(view owner.View, slot time.Time) (owner.Member, bool) {
	return view.OwnerOf(t.Spot(), slot)
}

// Spot returns the keys that place t on the ring.
func (t *Target) Spot() owner.Spot {
	return owner.Spot{Key: t.Key, Foreign: t.Foreign, Fetch: t.Fetch, Place: t.Place}
}

// A LeftOut is a target that was found and is not scraped, because it cannot be as
// its labels say.
type LeftOut struct {
	Component string           `json:"component,omitempty"` // ID
	Labels    telemetry.Labels `json:"labels"`              // that it was found with
	Reason    string           `json:"reason"`              // what is wrong, and how it is mended
}

// A Census is which targets a component has, in short: those of two nodes are
// the same if their digests are.
type Census struct {
	Component string
	Clustered bool
	Count     int
	Digest    owner.SetDigest // of the keys
	Interval  time.Duration   // the shortest of the targets'
	Changed   time.Time       // when the digest changed last

	SlotsServed, SlotsMissed int64 // of samples, by this node since the start
}

// A Cost is what one target costs the node that scrapes it, or one log the node that
// reads it.
type Cost struct {
	Key, Foreign owner.Key   // as in Target
	Fetch        owner.Key   // the same
	Place        owner.Place // the same
	Shared       bool        // nodes share it out; else it stays where it is

	// Of metrics: what it exposes.
	Series           int
	SamplesPerSecond float64

	// Of profiles and logs: what they take by what was measured.
	Memory float64 // bytes
	CPU    float64 // seconds per second
}

// Spot returns the keys that place c on the ring.
func (c *Cost) Spot() owner.Spot {
	return owner.Spot{Key: c.Key, Foreign: c.Foreign, Fetch: c.Fetch, Place: c.Place}
}

// A Scrape is how one scrape of a target went.
type Scrape struct {
	Slot     time.Time     `json:"slot,omitzero"` // when it was due
	At       time.Time     `json:"at,omitzero"`   // when it began; zero: never
	Duration time.Duration `json:"duration"`
	Bytes    int           `json:"bytes"`   // of the body, inflated
	Samples  int           `json:"samples"` // exposed
	Kept     int           `json:"kept"`    // after metric relabelling
	Err      string        `json:"error,omitempty"`
}

// A Rule is what one relabelling rule did to a set of labels.
type Rule struct {
	Rule   string           `json:"rule"` // as configured, in one line
	Labels telemetry.Labels `json:"labels"`
	Kept   bool             `json:"kept"` // false: the rule dropped it, and no rule follows
}

// A Relabelling is the way of one target through the rules of one component.
type Relabelling struct {
	Component string           `json:"component"`
	Before    telemetry.Labels `json:"before"`
	Steps     []Rule           `json:"steps"`
}

// An Endpoint is where a component delivers samples to, or what Unit names in
// their place.
type Endpoint struct {
	Component string `json:"component"`
	Name      string `json:"name"`
	URL       string `json:"url"`            // without a password
	Unit      string `json:"unit,omitempty"` // what is counted; empty: samples

	Lag     time.Duration `json:"lag"`             // age of the oldest sample that is not delivered, including Apart; 0: all are
	Backlog int64         `json:"backlog"`         // samples that are not delivered
	Bytes   int64         `json:"bytes"`           // of them, on disk and in memory
	Apart   int64         `json:"apart,omitempty"` // samples of series that the receiver refuses, which are asked for now and then; not in Backlog
	Err     string        `json:"error,omitempty"`

	FailingSince time.Time `json:"failingSince,omitzero"` // since when nothing was taken; zero: the last request was
	Refused      bool      `json:"refused,omitempty"`     // the receiver answers, and refuses for good what it is sent: see Dropped

	NextAttempt time.Time `json:"nextAttempt,omitzero"` // the end of the current backoff

	Signals []SignalCounts `json:"signals,omitempty"` // the items of OpenTelemetry, by signal

	// The part of the endpoint in a cluster.
	Behind     time.Duration `json:"behind,omitempty"`     // time that the oldest item of Backlog has been queued, without rejected tenants
	WaitsFor   string        `json:"waitsFor,omitempty"`   // node whose older items must arrive first
	Via        string        `json:"via,omitempty"`        // node that sends for this one, which cannot reach the receiver
	Held       []Backlog     `json:"held,omitempty"`       // parts of Backlog that other nodes have collected
	Stranded   []Backlog     `json:"stranded,omitempty"`   // last known backlogs of nodes that have fallen silent
	HandedOver int64         `json:"handedOver,omitempty"` // items passed to other nodes since the start

	// Totals since the start of the process.
	Sent      int64            `json:"sent"`      // samples
	SentBytes int64            `json:"sentBytes"` // compressed, on the wire
	Dropped   map[string]int64 `json:"dropped"`   // samples, by reason
	Retried   int64            `json:"retried"`   // requests that failed and were made again
}

// SignalCounts are the counts of an Endpoint for one signal.
type SignalCounts struct {
	Unit    string `json:"unit"`
	Sent    int64  `json:"sent"`
	Backlog int64  `json:"backlog"`
	Dropped int64  `json:"dropped"`
}

// Units returns the name of what is counted, in the plural.
func (e Endpoint) Units() string {
	if e.Unit == "" {
		return "samples"
	}
	return e.Unit
}

// PointEvery is the time between two points of an endpoint's history.
const PointEvery = 15 * time.Second

// A Point is an endpoint at one moment of its past. What it counts is of the
// time since the point before.
type Point struct {
	At        time.Time     `json:"at"`
	Lag       time.Duration `json:"lag"`
	Backlog   int64         `json:"backlog"`
	Bytes     int64         `json:"bytes"`     // of the backlog
	Sent      int64         `json:"sent"`      // samples
	SentBytes int64         `json:"sentBytes"` // compressed, on the wire
	Failed    int64         `json:"failed"`    // requests
	Dropped   int64         `json:"dropped"`   // samples, whatever the reason
}
