package report

import (
	"time"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/condition"
	"github.com/divvy-collector/divvy/base/configdiff"
	"github.com/divvy-collector/divvy/cluster/balance"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/fleet/autoscale"
	"github.com/divvy-collector/divvy/telemetry"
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
	Awaited  []string             `json:"awaited,omitempty"`        // sources that have had no items since a recent reload changed them, and writers that drain a removed queue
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
	Err        string            `json:"error,omitempty"` // error of the last load, if it was rejected
	Files      map[string]string `json:"files"`           // hash by name
	Components map[string]string `json:"components"`      // hash of the block's text by ID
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
	Kind  string    `json:"kind"` // joining, joined, leaving, left, died, fenced, aside, isolated, returned, conflict, reloaded, refused, skipped, balanced, problem, resolved
	Text  string    `json:"text"`
	Moved int       `json:"moved"`          // number of targets that changed owner; -1: not known
	Date  time.Time `json:"date,omitzero"`  // effective time of the change of owners
	Busy  string    `json:"busy,omitempty"` // for the kind balanced: the overloaded node, if known

	Problem string `json:"problem,omitempty"` // equal for the start and the end of a problem

	IsPartial bool `json:"partial,omitempty"` // Moved counts only the targets that Seen has given to Node or taken from it
}

// Fleet is the merged status of all nodes, and the response of /api/v0/fleet/status.
type Fleet struct {
	At      time.Time `json:"at"`
	Asked   string    `json:"asked"` // the node that polled the others
	Cluster string    `json:"cluster"`
	Nodes   []Node    `json:"nodes"`           // by name
	Silent  []Silent  `json:"silent"`          // nodes that did not respond in time
	Loans   []Loan    `json:"loans,omitempty"` // the loans in effect
	Quorum  Quorum    `json:"quorum"`

	Locality        owner.Locality `json:"locality,omitzero"` // the locality in effect
	SharesDiscovery bool           `json:"sharesDiscovery,omitempty"`

	Coverage []Coverage `json:"coverage"` // by component
	Drift    []Drift    `json:"drift"`
	Backlogs []Backlog  `json:"backlogs"` // stranded first
	Verdict  []string   `json:"verdict"`  // the text of each problem, the worst first; empty if the fleet is healthy
	Problems []Problem  `json:"problems"` // the same problems as structured values

	Notes       []string  `json:"notes,omitempty"`       // the text of each of NoteDetails
	NoteDetails []Problem `json:"noteDetails,omitempty"` // the notes of the fleet and of its nodes as structured values
}

// A Loan is a ring token that a node holds in addition to the tokens derived from its name.
type Loan struct {
	Token  owner.Key `json:"token,string"`
	Holder string    `json:"holder"`
	Since  time.Time `json:"since"`
	Zone   string    `json:"zone,omitempty"` // see owner.Loan
}

// A Silent is a known node that did not respond.
type Silent struct {
	Name   string `json:"name"`
	Addr   string `json:"addr"`
	State  string `json:"state"`
	Reason string `json:"reason"`
	Aside  string `json:"aside,omitempty"` // the reason why it stands aside

	IsForeign bool `json:"foreign,omitempty"` // it does not run divvy
}

// Coverage describes whether each target of a component has exactly one owner.
type Coverage struct {
	Component string    `json:"component"`
	Clustered bool      `json:"clustered"`      // if false, each node scrapes its own targets and coverage is not checked
	Targets   int       `json:"targets"`        // known to any node
	Unowned   int       `json:"unowned"`        // targets that no node scrapes
	Multiple  int       `json:"multiple"`       // targets that several nodes scrape
	Disagree  []string  `json:"disagree"`       // nodes whose targets differ from the majority's
	Since     time.Time `json:"since,omitzero"` // start of the disagreement
	Faults    []Fault   `json:"faults"`         // the first hundred

	UnlistedHosts int `json:"unlistedHosts,omitempty"` // hosts whose pods no node scrapes; Unowned may omit these pods
}

// A Fault describes the targets at one URL that are not scraped exactly once.
type Fault struct {
	URL    string            `json:"url"`
	Owners []string          `json:"owners"`           // nodes that scrape it; may be empty
	Label  string            `json:"label,omitempty"`  // the label that differs between the nodes
	Values map[string]string `json:"values,omitempty"` // values of that label by node
	Text   string            `json:"text"`             // the problem and its fix
	Since  time.Time         `json:"since,omitzero"`   // when it was first observed
}

// Drift is a difference between the configurations of nodes that no rollout explains.
type Drift struct {
	Since      time.Time `json:"since"`
	Nodes      []string  `json:"nodes"`      // nodes that do not run the most common configuration
	Files      []string  `json:"files"`      // files that differ
	Components []string  `json:"components"` // components that differ

	ComparedWith string              `json:"comparedWith,omitempty"` // a node with the usual configuration
	Changes      []configdiff.Change `json:"changes,omitempty"`      // the first 20 changes from ComparedWith to Nodes
}

// A Placement is a target with its owner. It is an element of the responses of
// /api/v0/fleet/targets and /api/v0/fleet/owner.
type Placement struct {
	status.Target
	Owner     string    `json:"owner"`              // "": unowned
	Owners    []string  `json:"owners,omitempty"`   // if there are several
	Since     time.Time `json:"since,omitzero"`     // when the owner took it over, if recorded
	Previous  string    `json:"previous,omitempty"` // the previous owner, if recorded
	DownSince time.Time `json:"downSince,omitzero"` // start of the outage, across owners; zero: it is not down
	Next      time.Time `json:"next"`               // the next slot
	Known     []string  `json:"known"`              // nodes that have discovered the target
	Why       string    `json:"why"`                // a sentence that explains the choice of owner

	ByHostName bool `json:"byHostName,omitempty"` // the name of its host places it on the ring, because discovery is shared
}

// A Page is part of a list of placements.
type Page struct {
	Total   int         `json:"total"`             // targets of the fleet
	Matched int         `json:"matched"`           // targets that match the query
	Counts  Counts      `json:"counts"`            // matching targets by health, ignoring Query.Health
	NoLabel []string    `json:"noLabel,omitempty"` // labels that the query requires and no target has
	Offset  int         `json:"offset"`
	Targets []Placement `json:"targets"`
	Silent  []Silent    `json:"silent"`

	Jobs map[string]Counts `json:"jobs,omitempty"` // Counts for each job, if Query.ByJob is set

	Dropped Dropped `json:"dropped,omitzero"` // only in a response of /api/v0/fleet/owner without a match
}

// A Query selects placements.
type Query struct {
	Text          string    // part of a URL or of a label's value
	Matchers      string    // label selector as in PromQL: {job="a",env=~"p.*"}
	Component     string    // ID; "": all
	Owner         string    // node; "": all
	Health        string    // unknown, up or down; "": all
	Sort          string    // url (default), owner, health, duration or samples; a leading - reverses the order
	URL           string    // exact URL of the target; "": any
	Key           owner.Key // of the target; 0: any
	Offset, Limit int       // Limit 0: 50

	ByJob bool `json:",omitempty"` // count the targets of each job, and sort equal ones by job
}

// A Detail holds the details of one target. It is the response of /api/v0/fleet/target.
type Detail struct {
	Placement
	Discovered   telemetry.Labels     `json:"discovered"`   // before relabelling by the scrape
	Relabellings []status.Relabelling `json:"relabellings"` // between discovery and the scrape, in pipeline order
	Scrapes      []status.Scrape      `json:"scrapes"`      // recent scrapes by its owner, oldest first
}
