package simulate

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/cluster/owner"
)

// A Node is a member that serves from the start or joins in an event.
type Node struct {
	Name string `json:"name"`

	// Capacity is the relative weight of the node's fair share; 0 means 1. It affects Share.OfMean
	// and load balancing, but not the initial placement.
	Capacity float64 `json:"capacity,omitempty"`

	Zone string `json:"zone,omitempty"`
	Host string `json:"host,omitempty"`
}

// A Target is a scrape target to distribute.
type Target struct {
	Name     string
	Key      owner.Key
	Fetch    owner.Key     // determines the owner; if it is zero, Key is used
	Interval time.Duration // between two slots; positive
	Samples  float64       // of one scrape; 0: not known
	Place    owner.Place
}

func (t *Target) locator() owner.Locator {
	return owner.Locator{Key: cmp.Or(t.Fetch, t.Key), Place: t.Place}
}

// An Action is the type of an Event.
type Action string

// Actions. A restart is a Leave and a Join.
const (
	Join   Action = "join"
	Leave  Action = "leave"
	Kill   Action = "kill"
	Vanish Action = "vanish"
)

// An Event applies an Action to a node. At is relative to the start of the simulation.
type Event struct {
	At   time.Duration `json:"at"`
	Do   Action        `json:"do"`
	Node string        `json:"node"`

	Capacity float64 `json:"capacity,omitempty"` // of a node that joins; 0: its previous capacity, or 1
	Zone     string  `json:"zone,omitempty"`     // of a node that is not in Config.Nodes; the first one that is set applies throughout
}

// Timings holds the delays of the membership protocol. A zero duration selects the default of the
// roster or the lifelines.
type Timings struct {
	Lead     time.Duration // between an announcement and its effective time; 5 s
	Proof    time.Duration // age of a dead node's last proof of life; 500 ms
	Killed   time.Duration // time to detect a killed process; 1 s
	Vanished time.Duration // time to detect an unreachable host; 3.5 s
}

func (t Timings) withDefaults() Timings {
	return Timings{
		Lead:     cmp.Or(t.Lead, 5*time.Second),
		Proof:    cmp.Or(t.Proof, 500*time.Millisecond),
		Killed:   cmp.Or(t.Killed, time.Second),
		Vanished: cmp.Or(t.Vanished, 3500*time.Millisecond),
	}
}

// Config is the input of a simulation.
type Config struct {
	Nodes   []Node       // the nodes that serve at the start
	Loans   []owner.Loan // their loans, without times; each is in effect while its holder serves
	Targets []Target
	Events  []Event // in any order
	Timings Timings

	Locality owner.Locality // of all nodes
}

// findNode returns the node with the given name. A node that only appears in events has no host.
func (c *Config) findNode(name string) Node {
	if i := slices.IndexFunc(c.Nodes, func(n Node) bool { return n.Name == name }); i >= 0 {
		return c.Nodes[i]
	}

	n := Node{Name: name}
	for _, e := range c.Events {
		if e.Node == name {
			n.Zone = cmp.Or(n.Zone, e.Zone)
		}
	}
	return n
}

func (c *Config) newMember(n Node, from time.Time) owner.Member {
	return owner.Member{Name: n.Name, From: from, Zone: n.Zone, Host: owner.HostKey(n.Host), Locality: c.Locality}
}

// A Result holds the initial distribution of work and the effect of each event.
type Result struct {
	Start Division `json:"start"`
	Steps []Step   `json:"steps"`
}

// A Step is the effect of one event.
type Step struct {
	Event
	Settled time.Duration `json:"settled"` // when it is complete: the effective time, or when the death is detected
	Moved   int           `json:"moved"`   // targets that changed owner
	Moves   []Move        `json:"moves"`   // the largest first
	Late    int           `json:"late"`    // number of slots, like Missed and Doubled
	Missed  int           `json:"missed"`
	Doubled int           `json:"doubled"`
	After   Division      `json:"after"`
}

// A Move counts the targets that move from one node to another. An empty name means unowned.
type Move struct {
	From    string `json:"from"`
	To      string `json:"to"`
	Targets int    `json:"targets"`
}

// Run simulates the events. The error lists all invalid nodes and targets or, if there are none, all
// impossible events.
func Run(cfg Config) (Result, error) {
	cfg.Timings = cfg.Timings.withDefaults()
	cfg.Events = slices.Clone(cfg.Events)
	slices.SortStableFunc(cfg.Events, func(a, b Event) int { return cmp.Compare(a.At, b.At) })
	if err := cfg.validate(); err != nil {
		return Result{}, err
	}

	sim, err := newSimulation(&cfg)
	if err != nil {
		return Result{}, err
	}

	nodes := slices.Clone(cfg.Nodes)
	capacity := map[string]float64{}
	for _, n := range nodes {
		capacity[n.Name] = n.Capacity
	}

	view := cfg.newStableView(nodes)
	owners := listOwners(view, cfg.Targets)
	result := Result{Start: newDivision(view, nodes, cfg.Targets, owners)}

	for i, e := range cfg.Events {
		capacity[e.Node] = cmp.Or(e.Capacity, capacity[e.Node])
		nodes = cfg.listNodesAfter(nodes, e, capacity)

		before := owners
		view = cfg.newStableView(nodes)
		owners = listOwners(view, cfg.Targets)

		step := Step{
			Event:   e,
			Settled: sim.settled[i].Sub(start),
			After:   newDivision(view, nodes, cfg.Targets, owners),
		}
		step.Moves = countMoves(before, owners)
		for _, m := range step.Moves {
			step.Moved += m.Targets
		}
		result.Steps = append(result.Steps, step)
	}

	sim.countSlots(result.Steps)
	return result, nil
}

// validate returns all errors in the nodes and targets.
func (c *Config) validate() error {
	var errs []error
	seen := map[string]bool{}
	for _, n := range c.Nodes {
		switch {
		case n.Name == "":
			errs = append(errs, errors.New("a node has no name"))
		case seen[n.Name]:
			errs = append(errs, fmt.Errorf("node %s is listed twice", n.Name))
		}
		if n.Capacity < 0 {
			errs = append(errs, fmt.Errorf("capacity of node %s is negative", n.Name))
		}
		seen[n.Name] = true
	}
	if len(c.Nodes) == 0 {
		errs = append(errs, errors.New("there are no nodes"))
	}

	for _, e := range c.Events {
		if e.Capacity < 0 {
			errs = append(errs, fmt.Errorf("capacity of node %s is negative", e.Node))
		}
	}

	for _, t := range c.Targets {
		if t.Interval <= 0 {
			errs = append(errs, fmt.Errorf("interval of target %s is not positive", t.Name))
		}
	}
	return errors.Join(errs...)
}

// listNodesAfter returns the nodes that serve once e is complete.
func (c *Config) listNodesAfter(nodes []Node, e Event, capacity map[string]float64) []Node {
	rest := slices.DeleteFunc(slices.Clone(nodes), func(n Node) bool { return n.Name == e.Node })
	if e.Do == Join {
		n := c.findNode(e.Node)
		n.Capacity = capacity[e.Node]
		rest = append(rest, n)
	}
	return rest
}

// newStableView returns a View of nodes without pending changes.
func (c *Config) newStableView(nodes []Node) owner.View {
	members := make([]owner.Member, len(nodes))
	for i, n := range nodes {
		members[i] = c.newMember(n, time.Time{})
	}
	return owner.NewView(members...).WithLoans(c.Loans)
}

// listOwners returns the owner of each target; "" where there is none.
func listOwners(view owner.View, targets []Target) []string {
	owners := make([]string, len(targets))
	for i, t := range targets {
		m, _ := view.OwnerOf(t.locator(), start)
		owners[i] = m.Name
	}
	return owners
}

// countMoves counts the moved targets by previous and new owner.
func countMoves(before, after []string) []Move {
	counts := map[[2]string]int{}
	for i := range before {
		if before[i] != after[i] {
			counts[[2]string{before[i], after[i]}]++
		}
	}

	moves := make([]Move, 0, len(counts))
	for pair, n := range counts {
		moves = append(moves, Move{From: pair[0], To: pair[1], Targets: n})
	}
	slices.SortFunc(moves, func(a, b Move) int {
		return cmp.Or(cmp.Compare(b.Targets, a.Targets), cmp.Compare(a.From, b.From), cmp.Compare(a.To, b.To))
	})
	return moves
}
