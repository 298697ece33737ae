package fleet

import (
	"cmp"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/base/configdiff"
	"github.com/divvy-collector/divvy/cluster/owner"
)

// A Status is the merged status of all nodes, and the response of /api/v0/fleet/status.
type Status struct {
	At      time.Time `json:"at"`
	Asked   string    `json:"asked"` // the node that polled the others
	Cluster string    `json:"cluster"`
	Nodes   []Node    `json:"nodes"`           // by name
	Silent  []Silent  `json:"silent"`          // nodes that did not respond in time
	Loans   []Loan    `json:"loans,omitempty"` // the loans in effect
	Quorum  Quorum    `json:"quorum"`

	Assessment // set by Judge

	Locality        owner.Locality `json:"locality,omitzero"` // the locality in effect
	SharesDiscovery bool           `json:"sharesDiscovery,omitempty"`

	Agents *Agents `json:"agents,omitempty"` // nil: there are none, or they were not requested

	Coverage []Coverage `json:"coverage"` // by component
	Drift    []Drift    `json:"drift"`
	Backlogs []Backlog  `json:"backlogs"` // stranded first
	Verdict  []string   `json:"verdict"`  // the text of each problem, the worst first
	Problems []Problem  `json:"problems"` // the same problems as structured values

	Notes       []string  `json:"notes,omitempty"`       // the text of each of NoteDetails
	NoteDetails []Problem `json:"noteDetails,omitempty"` // the notes of the fleet and of its nodes as structured values
}

// NewStatus returns the Status that this node reports for the responses of nodes, which it sorts in
// place. The caller adds Cluster, Coverage and Drift, and then calls Judge.
func NewStatus(env Env, nodes []Node, silent []Silent) Status {
	view := env.View.Load()
	now := env.Now()
	slices.SortFunc(nodes, func(a, b Node) int { return cmp.Compare(a.Name, b.Name) })

	f := Status{
		At:       now,
		Asked:    env.Self,
		Loans:    listActiveLoans(view, now),
		Nodes:    nodes,
		Silent:   NonNil(silent),
		Quorum:   quorumOf(view, now),
		Verdict:  []string{},
		Problems: []Problem{},
	}
	if view.Size(now) > 0 {
		f.Locality = view.Locality(now)
		f.SharesDiscovery = view.SharesDiscovery(now)
	}
	return f
}

// Judge derives the backlogs, problems, notes and assessment of f from its other fields. It includes others, which
// the caller has found. It must be called only once.
func (f *Status) Judge(others ...Problem) {
	f.Backlogs = append(mergeBacklogs(f.Nodes), listAbandonedBacklogs(f.Nodes, f.At)...)
	judgeLostNodes(f)
	f.addToVerdict(listProblems(f, others...)...)
	f.Assessment = f.Assess()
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
	Job    string            `json:"job,omitempty"`    // of the first of these targets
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

// A PairCoverage is the coverage of the targets that a node and a partner must both list.
type PairCoverage struct {
	Partner string `json:"partner"`
	Coverage
}

// NonNil replaces a nil slice with an empty one, which JSON encodes as [] instead of null.
func NonNil[T any](list []T) []T {
	if list == nil {
		return []T{}
	}
	return list
}
