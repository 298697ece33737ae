package balance

import (
	"cmp"
	"time"

	"github.com/divvy-collector/divvy/cluster/owner"
)

// A Death predicts the effect of a node's failure, after which its keys pass to the next tokens.
type Death struct {
	Node    string
	Busiest string  // the busiest surviving node; "": there is none
	Load    float64 // its load, as a multiple of its new fair share
}

// Deaths returns the load of each node at t, as a multiple of its fair share, and the effect of
// each node's failure. names lists all nodes, and capacities has their Node.Capacity.
func Deaths(
	view owner.View, t time.Time, costs []Cost, names []string, capacities map[string]float64,
) ([]Share, []Death) {
	index := map[string]int{}
	capacity := 0.0
	for i, name := range names {
		index[name] = i
		capacity += cmp.Or(capacities[name], 1)
	}

	var total Load
	loads := make([]Load, len(names))
	inherited := make([][]Load, len(names)) // inherited[a][b] is the load that b gets if a dies
	for i := range inherited {
		inherited[i] = make([]Load, len(names))
	}

	for _, c := range costs {
		m, ok := view.OwnerOf(c.locator(), t)
		from, known := index[m.Name]
		if !ok || !known {
			continue
		}

		total = total.Plus(c.Load)
		loads[from] = loads[from].Plus(c.Load)
		if successor, ok := view.SuccessorOf(c.locator(), t); ok {
			to := index[successor.Name]
			inherited[from][to] = inherited[from][to].Plus(c.Load)
		}
	}

	shares := make([]Share, len(names))
	deaths := make([]Death, len(names))
	for i, name := range names {
		own := cmp.Or(capacities[name], 1)
		shares[i] = Share{name, loads[i].ratioTo(fairShare(total, own/capacity))}

		deaths[i].Node = name
		for j, survivor := range names {
			fair := fairShare(total, cmp.Or(capacities[survivor], 1)/(capacity-own))
			load := loads[j].Plus(inherited[i][j]).ratioTo(fair)
			if j != i && load >= deaths[i].Load {
				deaths[i].Busiest = survivor
				deaths[i].Load = load
			}
		}
	}
	return shares, deaths
}
