package fleet

import (
	"time"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/condition"
	"github.com/divvy-collector/divvy/cluster/balance"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/fleet/autoscale"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// A Node is the status that one node reports, and the response of /api/v0/fleet/node.
type Node struct {
	Name     string    `json:"name"`
	Addr     string    `json:"addr"`
	Instance string    `json:"instance"` // identifies the process; changes with each start
	Version  string    `json:"version"`
	Zone     string    `json:"zone,omitempty"`
	Host     string    `json:"host,omitempty"`
	State    string    `json:"state"` // viewer, participant or terminating
	Stage    string    `json:"stage"` // viewing, joining, serving, leaving, left, fenced, displaced, stepping-aside or aside
	Started  time.Time `json:"started"`
	From     time.Time `json:"from,omitzero"`    // when it started, or will start, to serve
	Until    time.Time `json:"until,omitzero"`   // when it stops serving
	AsideAt  time.Time `json:"asideAt,omitzero"` // from when it stands aside; Problems has the reason

	Config   Configuration `json:"config"`
	Problems []string      `json:"problems"`        // one sentence each
	Notes    []string      `json:"notes,omitempty"` // states of components that are no problems; one sentence each

	// Conditions are the faults and notes that components and the membership report. Details and Notes
	// summarise them.
	Conditions []condition.Condition `json:"conditions,omitempty"`

	Findings []accounting.Finding `json:"findings,omitempty"`       // the first Problems, in a form that can be added up
	Details  []NodeProblem        `json:"problemDetails,omitempty"` // the other Problems
	Shares   []accounting.Share   `json:"shares,omitempty"`         // by which the fleet judges Findings
	Awaited  []string             `json:"awaited,omitempty"`        // sources without items or scrapes since a recent change, writers that drain a removed queue, and hosts whose pods start
	Passage  *accounting.Passage  `json:"passage,omitempty"`

	Flows []accounting.Flow `json:"flows,omitzero"` // the rates of its components; nil in a baseline from before 0.5.0

	// FollowsChange is true in the first hour of a process if its predecessor or a peer has run another
	// configuration.
	FollowsChange bool `json:"followsChange,omitempty"`

	Load       Load               `json:"load"`
	Queues     []status.Endpoint  `json:"queues"`
	Skew       map[string]float64 `json:"skew"`                 // seconds by which each peer's clock is ahead of its own
	ClockAhead *float64           `json:"clockAhead,omitempty"` // seconds by which its clock is ahead of the cluster's; nil without a cluster
	Targets    []Digest           `json:"targets"`
	Events     []Event            `json:"events"` // the latest, oldest first

	Abandoned []status.AbandonedQueue `json:"abandoned,omitempty"`
	Stranded  []Backlog               `json:"stranded,omitempty"` // of absent peers, even if Queues no longer lists them
	Removed   []string                `json:"removed,omitempty"`  // former peers whose Kubernetes nodes have been deleted
	Starved   []string                `json:"starved,omitempty"`  // nodes that were short of CPU time when they were last heard

	Jobs []Job       `json:"jobs,omitzero"`  // nil only from a version before 0.6.0
	Down []DownGroup `json:"down,omitempty"` // Load.Failing by job and cause

	Locality owner.Locality `json:"locality,omitzero"` // the value of its flag
	Pairs    []PairCoverage `json:"pairs,omitempty"`   // its disagreements with peers about shared discovery

	UnlistedHosts []string `json:"unlistedHosts,omitempty"` // owned hosts whose pods its shared discovery has not listed

	// In a cluster of more than 16 nodes, one node compares all others and reports the result.
	Coverage []Coverage `json:"coverage,omitzero"`
	Drift    []Drift    `json:"drift,omitempty"`

	Balance *balance.State    `json:"balance,omitempty"` // load distribution of the cluster; only the adviser reports it
	Scale   *autoscale.Result `json:"scale,omitempty"`   // the nodes that the cluster needs; nil: not known
}

// A Configuration describes the configuration that a node runs.
type Configuration struct {
	Hash       string            `json:"hash"`
	Loaded     time.Time         `json:"loaded"`
	Changed    time.Time         `json:"changed,omitzero"` // the last load that changed a component
	Err        string            `json:"error,omitempty"`  // error of the last load, if it was rejected
	Files      map[string]string `json:"files"`            // hash by name
	Components map[string]string `json:"components"`       // hash of the block's text by ID
}

// Load is the workload and resource usage of a node.
type Load struct {
	Known            int     `json:"known"`   // targets of its components
	Owned            int     `json:"owned"`   // targets that it owns now according to its View
	Served           int     `json:"served"`  // targets that it scraped within their last two intervals
	Down             int     `json:"down"`    // served targets that are down
	Failing          int     `json:"failing"` // owned targets that are down, even if a peer scraped them last
	SamplesPerSecond float64 `json:"samplesPerSecond"`
	Series           int     `json:"series"`              // of the targets that it scrapes
	BytesPerSecond   float64 `json:"bytesPerSecond"`      // scraped
	CPU              float64 `json:"cpu"`                 // cores
	RSS              int64   `json:"rss"`                 // bytes
	Anonymous        int64   `json:"anonymous,omitempty"` // the part of RSS that the kernel cannot drop
	Capacity         int64   `json:"capacity"`            // bytes of memory that its container may use; 0: there is no limit
	SlotsServed      int64   `json:"slotsServed"`         // since the start, like SlotsMissed
	SlotsMissed      int64   `json:"slotsMissed"`

	Traffic      Traffic   `json:"traffic,omitzero"`
	FailingSince time.Time `json:"failingSince,omitzero"` // start of the oldest outage in Failing
}

// A Digest summarises the targets of one component on one node. Nodes with equal digests have the
// same targets.
type Digest struct {
	Component string        `json:"component"`
	Count     int           `json:"count"`
	Hash      string        `json:"hash"`
	Clustered bool          `json:"clustered"`
	Interval  time.Duration `json:"interval"` // the shortest scrape interval
	Changed   time.Time     `json:"changed"`  // when Hash was last seen to change

	IsPartial bool `json:"partial,omitempty"` // discovery is shared, so peers have different targets
	Owned     int  `json:"owned,omitempty"`   // owned targets in the partial list
}

// An Event is a change in the cluster, as one node observed it.
type Event struct {
	At    time.Time `json:"at"`
	Seen  string    `json:"seen"` // the observing node
	Node  string    `json:"node"` // the affected node
	Kind  string    `json:"kind"` // joining, joined, leaving, left, died, fenced, aside, isolated, returned, conflict, reloaded, refused, skipped, balanced, started, problem, resolved, note, unobserved
	Text  string    `json:"text"`
	Moved int       `json:"moved"`          // number of targets that changed owner; -1: not known
	Date  time.Time `json:"date,omitzero"`  // effective time of the change of owners
	Busy  string    `json:"busy,omitempty"` // for the kind balanced: the overloaded node, if known

	Problem  string `json:"problem,omitempty"`  // equal for the start and the end of a problem
	Instance string `json:"instance,omitempty"` // for the kind died: the process, as in Node

	IsPartial bool `json:"partial,omitempty"` // Moved counts only the targets that Seen has given to Node or taken from it
}
