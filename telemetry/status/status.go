// Package status defines the types with which components report the state of their targets, scrapes
// and endpoints to users.
//
// The types are plain values with the field names of the HTTP API. The packages that do the work
// fill them in, reports carry them unchanged between nodes, and pages and commands display them.
//
// Invariant: these values contain no secrets. URLs and labels are redacted: see HidePasswords and
// HideLabels.
package status

import (
	"time"

	"github.com/divvy-collector/divvy/base/condition"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/telemetry"
)

// Health of a target.
const (
	Unknown = "unknown" // not scraped yet by this node
	Up      = "up"
	Down    = "down"
)

// A Target is a scrape target of a component, whichever node of the cluster scrapes it. The fields
// from Health onwards describe this node's last scrape; if there was none, Health is Unknown and
// the rest are zero.
type Target struct {
	Component string           `json:"component"` // ID, e.g. prometheus.scrape.default
	Key       owner.Key        `json:"key,string"`
	Foreign   owner.Key        `json:"foreign,string,omitempty"` // key on nodes that run other software; zero: same as Key
	Fetch     owner.Key        `json:"fetch,string,omitempty"`   // as in owner.Locator
	Place     owner.Place      `json:"place,omitzero"`
	Job       string           `json:"job"`
	URL       string           `json:"url"`
	Labels    telemetry.Labels `json:"labels"` // added to its series
	Interval  time.Duration    `json:"interval"`
	Clustered bool             `json:"clustered"`     // assigned to one node; otherwise every node scrapes it
	Own       bool             `json:"own,omitempty"` // an in-process exporter, which other nodes cannot scrape

	Health    string `json:"health"`
	Cause     string `json:"-"` // Err without the parts that differ between targets
	WireBytes int    `json:"-"` // size of the last body before decompression; not sent to other nodes
	IsTimed   bool   `json:"-"` // samples of the last scrape had timestamps of their own
	Scrape
}

// Owner returns the member that serves the given slot of t according to view.
func (t *Target) Owner(view owner.View, slot time.Time) (owner.Member, bool) {
	return view.OwnerOf(t.Locator(), slot)
}

// Locator returns the keys that place t on the ring.
func (t *Target) Locator() owner.Locator {
	return owner.Locator{Key: t.Key, Foreign: t.Foreign, Fetch: t.Fetch, Place: t.Place}
}

// A LeftOut is a discovered target that is not scraped because its labels are invalid.
type LeftOut struct {
	Component string           `json:"component,omitempty"` // ID
	Labels    telemetry.Labels `json:"labels"`              // as discovered
	Reason    string           `json:"reason"`              // the error, and how to fix it
}

// A TargetSummary summarises the target set of a component. Two nodes have the same targets if their
// digests are equal.
type TargetSummary struct {
	Component string
	Clustered bool
	Count     int
	Digest    owner.SetDigest // of the keys
	Interval  time.Duration   // the shortest interval of any target
	Changed   time.Time       // when the digest last changed

	SlotsServed, SlotsMissed int64 // slots of metrics scrapes on this node since startup
}

// A Cost is the load that one target or log puts on the node that scrapes or reads it.
type Cost struct {
	Key, Foreign owner.Key   // as in Target
	Fetch        owner.Key   // as in Target
	Place        owner.Place // as in Target
	Shared       bool        // distributed over the cluster; otherwise it cannot move

	// For metrics: the volume that the target exposes.
	Series           int
	SamplesPerSecond float64

	// RejectedBytes is the memory that the target needs, if its last scrape was rejected for lack of
	// memory. Series is then the last known number, or 0.
	RejectedBytes int64
	Interval      time.Duration // between its scrapes; set if RejectedBytes is

	// For profiles and logs: resource usage, estimated from measurements.
	Memory float64 // bytes
	CPU    float64 // seconds per second
}

// Locator returns the keys that place c on the ring.
func (c *Cost) Locator() owner.Locator {
	return owner.Locator{Key: c.Key, Foreign: c.Foreign, Fetch: c.Fetch, Place: c.Place}
}

// A Scrape is the result of one scrape of a target.
type Scrape struct {
	Slot     time.Time     `json:"slot,omitzero"` // when it was due
	At       time.Time     `json:"at,omitzero"`   // when it started; zero: never
	Duration time.Duration `json:"duration"`
	Bytes    int           `json:"bytes"`   // of the decompressed body
	Samples  int           `json:"samples"` // exposed
	Kept     int           `json:"kept"`    // after metric relabelling
	Err      string        `json:"error,omitempty"`
}

// A Rule is the result of applying one relabelling rule to a label set.
type Rule struct {
	Rule   string           `json:"rule"` // as configured, in one line
	Labels telemetry.Labels `json:"labels"`
	Kept   bool             `json:"kept"` // false: the rule dropped it, and no rule follows

	// Miss says why the regex does not match. Only trials set it.
	Miss string `json:"miss,omitempty"`
}

// A Relabelling traces one target through the rules of one component.
type Relabelling struct {
	Component string           `json:"component"`
	Before    telemetry.Labels `json:"before"`
	Steps     []Rule           `json:"steps"`
}

// An Endpoint is the state of a destination to which a component delivers samples, or the items
// that Unit names.
type Endpoint struct {
	Component string `json:"component"`
	Name      string `json:"name"`
	URL       string `json:"url"`            // without a password
	Unit      string `json:"unit,omitempty"` // of the counts; empty: samples

	Lag     time.Duration `json:"lag"`             // age of the oldest undelivered sample, including Apart; 0: there is none
	Backlog int64         `json:"backlog"`         // undelivered samples
	Bytes   int64         `json:"bytes"`           // size of the backlog, on disk and in memory
	Apart   int64         `json:"apart,omitempty"` // failing samples in side queues and the quarantine; not in Backlog
	Err     string        `json:"error,omitempty"`

	// LastFailure is the latest response that was no success. Unlike Err, it stays while other data is accepted.
	LastFailure string            `json:"lastFailure,omitempty"`
	Failure     condition.Failure `json:"failure,omitzero"` // the same as a value

	// Rejections has the recent reasons for which the receiver has rejected items. A Subject is a key of
	// Dropped, and a Count is a number of responses.
	Rejections condition.Causes `json:"rejections,omitempty"`

	DiskFault condition.Condition `json:"diskFault,omitzero"` // a current or recent error of the queue's disk

	Waited time.Duration `json:"waited,omitempty"` // see Delay; 0: no item waits, or the node does not report it

	FailingSince time.Time `json:"failingSince,omitzero"` // since when no request has been accepted; zero: the last one was
	Refused      bool      `json:"refused,omitempty"`     // the receiver responds, but rejects the data permanently: see Dropped

	NextAttempt time.Time `json:"nextAttempt,omitzero"` // the end of the current backoff

	Signals []SignalCounts `json:"signals,omitempty"` // OpenTelemetry items, by signal

	// The tenants that the label __tenant_id__ of samples has selected.
	Tenants     []Tenant `json:"tenants,omitempty"`     // at most MaxTenants: those with problems, then the largest
	TenantCount int      `json:"tenantCount,omitempty"` // including those that are not listed
	TenantErr   string   `json:"tenantError,omitempty"` // why the samples of some tenant are not queued

	FailingTenants *FailingTenants `json:"failingTenants,omitempty"` // nil if no tenant fails, or all fail alike

	// WaitingTenants has the last error, or "", of each tenant with a backlog in a queue of its own.
	WaitingTenants map[string]string `json:"-"`

	// The state of the endpoint in a cluster.
	Behind     time.Duration `json:"behind,omitempty"`     // time that the oldest item of Backlog has been queued, without rejected tenants
	WaitsFor   string        `json:"waitsFor,omitempty"`   // node whose older items must arrive first
	Via        string        `json:"via,omitempty"`        // node that sends for this one, which cannot reach the receiver
	Held       []Backlog     `json:"held,omitempty"`       // parts of Backlog that other nodes have collected
	Stranded   []Backlog     `json:"stranded,omitempty"`   // last known backlogs of nodes that have stopped reporting
	Lost       []Backlog     `json:"lost,omitempty"`       // backlogs of nodes that have recently returned without them
	HandedOver int64         `json:"handedOver,omitempty"` // items passed to other nodes since the start

	// Totals since the start of the process.
	Sent      int64            `json:"sent"`      // samples
	SentBytes int64            `json:"sentBytes"` // compressed, on the wire
	Dropped   map[string]int64 `json:"dropped"`   // samples, by reason; a lower bound for rejections
	Retried   int64            `json:"retried"`   // requests that failed and were retried
}

// MaxTenants is the number of tenants that an Endpoint lists.
const MaxTenants = 20

// A Tenant is the part of an Endpoint that concerns one tenant. Its totals begin again after the
// tenant has been idle.
type Tenant struct {
	Name    string        `json:"name"`
	Sent    int64         `json:"sent"`              // samples
	Dropped int64         `json:"dropped,omitempty"` // samples that were rejected or too old
	Retried int64         `json:"retried,omitempty"` // requests
	Backlog int64         `json:"backlog,omitempty"` // samples in its own queue, which it has while it fails or lags
	Lag     time.Duration `json:"lag,omitempty"`     // age of the oldest of them
	Err     string        `json:"error,omitempty"`   // of the last request
}

// SignalCounts are the counts of an Endpoint for one signal.
type SignalCounts struct {
	Unit    string `json:"unit"`
	Sent    int64  `json:"sent"`
	Backlog int64  `json:"backlog"`
	Dropped int64  `json:"dropped"`
}

// Units returns the unit of the counts, in the plural.
func (e Endpoint) Units() string {
	if e.Unit == "" {
		return "samples"
	}
	return e.Unit
}

// Delay returns how long the oldest undelivered item has been due. Unlike Lag, it does not depend
// on the item's timestamp, unless the time of queuing is unknown.
func (e Endpoint) Delay() time.Duration {
	if e.Waited > 0 {
		return e.Waited
	}
	return e.Lag
}

// PointEvery is the time between two points of an endpoint's history.
const PointEvery = 15 * time.Second

// A Point is one entry in the history of an endpoint. Its counts cover the time since the previous
// point.
type Point struct {
	At        time.Time     `json:"at"`
	Lag       time.Duration `json:"lag"`
	Backlog   int64         `json:"backlog"`
	Bytes     int64         `json:"bytes"`     // of the backlog
	Sent      int64         `json:"sent"`      // samples
	SentBytes int64         `json:"sentBytes"` // compressed, on the wire
	Failed    int64         `json:"failed"`    // requests
	Dropped   int64         `json:"dropped"`   // samples, for any reason
}
