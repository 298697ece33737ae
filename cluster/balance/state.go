package balance

import (
	"cmp"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/cluster/owner"
)

// A State describes the load distribution and the moves that would improve it.
type State struct {
	At               time.Time `json:"at"`
	Busiest          string    `json:"busiest"` // the node with the highest load relative to its fair share
	Worst            float64   `json:"worst"`   // that load; 1 is its fair share
	After            float64   `json:"after"`   // the highest load after the moves
	Targets          int       `json:"targets"` // number of targets that move
	Moves            []Pair    `json:"moves"`   // the largest first
	OversizedTargets []Heavy   `json:"giants"`  // targets that no placement can balance
	Paused           string    `json:"paused,omitempty"`
	Acts             bool      `json:"acts"` // the moves are applied, not only reported
	Loads            []Share   `json:"loads"`
	Full             []string  `json:"full,omitempty"` // nodes that are short of memory
	Room             Room      `json:"room"`
}

// A Pair counts the targets that move from one node to another.
type Pair struct {
	From    string `json:"from"`
	To      string `json:"to"`
	Targets int    `json:"targets"`
}

// A Heavy describes an OversizedTarget for users: a target or a log that exceeds every node's fair share.
type Heavy struct {
	URL    string  `json:"url"`
	Unit   string  `json:"unit,omitempty"` // unit of its data; "": samples
	Node   string  `json:"node"`
	Series int     `json:"series"` // 0 unless the unit is samples
	Share  float64 `json:"share"`  // as a multiple of the largest fair share
}

// A Share is the load of a node; 1 is its fair share.
type Share struct {
	Node string  `json:"node"`
	Load float64 `json:"load"`
}

// State converts the advice to the form that users see. nameOf returns the name of a target and the
// unit of its data, which is "" for samples.
func (a Advice) State(at time.Time, nameOf func(owner.Key) (name, unit string)) State {
	s := State{
		At:               at,
		Busiest:          a.Busiest,
		Worst:            a.Worst,
		After:            a.After,
		Moves:            []Pair{},
		OversizedTargets: []Heavy{},
		Loads:            a.Loads,
		Full:             a.Full,
	}

	for _, m := range a.Moves {
		s.Targets += m.Targets
		i := slices.IndexFunc(s.Moves, func(p Pair) bool { return p.From == m.From && p.To == m.To })
		if i < 0 {
			i = len(s.Moves)
			s.Moves = append(s.Moves, Pair{From: m.From, To: m.To})
		}
		s.Moves[i].Targets += m.Targets
	}
	slices.SortStableFunc(s.Moves, func(a, b Pair) int { return cmp.Compare(b.Targets, a.Targets) })

	for _, g := range a.OversizedTargets {
		h := Heavy{Node: g.Node, Share: g.Share}
		h.URL, h.Unit = nameOf(g.Key)
		if h.Unit == "" {
			h.Series = int(g.Load[0])
		}
		s.OversizedTargets = append(s.OversizedTargets, h)
	}
	return s
}
