package balance

import (
	"slices"
	"time"

	"github.com/divvy-collector/divvy/cluster/owner"
)

// An Outcome is the result of a sequence of plans.
type Outcome struct {
	View   owner.View // with the loans
	Plans  int
	Moved  int     // total number of target moves
	Most   int     // most targets moved by one plan
	Before float64 // initial load of the busiest node, as in Advice
	Worst  float64 // the same after the last plan
}

// maxPlans limits Settle to one hour of plans.
const maxPlans = 60

// Settle simulates one plan per minute after a membership change at t, until a plan has no moves.
// capacities has the Node.Capacity of each node.
func Settle(view owner.View, t time.Time, costs []Cost, capacities map[string]float64) Outcome {
	o := Outcome{View: view}
	changed := t
	for {
		nodes := Survey(o.View, t, changed, costs)
		for i := range nodes {
			nodes[i].Capacity = capacities[nodes[i].Name]
		}

		advice := Plan(nodes)
		o.Worst = advice.Worst
		if o.Plans == 0 {
			o.Before = o.Worst
		}
		if len(advice.Moves) == 0 || o.Plans == maxPlans {
			return o
		}

		t = t.Add(time.Minute)
		loans := o.View.Loans()
		moved := 0
		for _, m := range advice.Moves {
			loans = slices.DeleteFunc(loans, func(l owner.Loan) bool { return l.Token() == m.Token() })
			loans = append(loans, owner.Loan{At: m.At, Holder: m.To, From: t, Since: t, Zone: m.Zone})
			moved += m.Targets
		}

		o.View = o.View.WithLoans(loans)
		o.Plans++
		o.Moved += moved
		o.Most = max(o.Most, moved)
	}
}
