package balance

import (
	"cmp"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/cluster/owner"
)

const (
	// holdPeriod is how long a moved target stays with its new owner. It spans many plans, so a fluctuating
	// load does not move a target back and forth.
	holdPeriod = time.Hour

	// ownRunThreshold is the fraction of its node's load above which a target gets its own run. Only such a
	// target can be heavy. Half of heavyThreshold finds all of them on a node with up to twice the mean load.
	ownRunThreshold = 0.005
)

// A Cost is the load that a target puts on its owner.
type Cost struct {
	Key  owner.Key
	Load Load

	Place owner.Place
}

func (c Cost) locator() owner.Locator { return owner.Locator{Key: c.Key, Place: c.Place} }

// An assignedCost is a Cost with the token that serves it.
type assignedCost struct {
	Cost
	token owner.Token
	held  bool // see Arc
}

// arcPosition returns a sort key that ascends along an arc, even if the arc wraps around the end of
// the ring.
func (c *assignedCost) arcPosition() uint64 { return uint64(c.Key - c.token.At - 1) }

// Survey returns the arcs of each member that serves at t, sorted by name.
//
// Arcs that were lent within the last hour are held, unless the loan predates changed, the time of
// the last membership change, and so was planned for different nodes. Targets on the host of their
// owner cannot move. Targets with the same key, such as the pods of a host with shared discovery,
// count as one.
func Survey(view owner.View, t, changed time.Time, costs []Cost) []Node {
	nodes := listServingNodes(view, t)
	compareName := func(n Node, name string) int { return cmp.Compare(n.Name, name) }

	owned := make([][]assignedCost, len(nodes))
	onHost := make([]Load, len(nodes))
	for _, c := range costs {
		a, ok := view.Assign(c.locator(), t)
		i, found := slices.BinarySearchFunc(nodes, a.Owner.Name, compareName)
		if !ok || !found {
			continue
		}
		if a.IsByHost {
			onHost[i] = onHost[i].Plus(c.Load)
			continue
		}

		c.Key = a.Key
		isHeld := a.LentSince.After(changed) && t.Sub(a.LentSince) < holdPeriod
		owned[i] = append(owned[i], assignedCost{c, a.Token, isHeld})
	}

	for i := range nodes {
		nodes[i].Arcs = buildArcs(mergeKeys(owned[i]))
		if onHost[i] != (Load{}) {
			nodes[i].Arcs = append(nodes[i].Arcs, Fixed(onHost[i]))
		}
	}
	return nodes
}

// listServingNodes returns the members that serve at t, without arcs.
func listServingNodes(view owner.View, t time.Time) (nodes []Node) {
	for _, m := range view.Members() {
		if !m.Serves(t) {
			continue
		}

		n := Node{Name: m.Name}
		if view.Locality(t) != owner.LocalityOff {
			n.Zone = m.Zone
		}
		nodes = append(nodes, n)
	}
	return nodes
}

// mergeKeys sorts targets by arc and key, and adds up the ones that can move only together.
func mergeKeys(list []assignedCost) (merged []assignedCost) {
	compare := func(a, b assignedCost) int {
		return cmp.Or(
			cmp.Compare(a.token.At, b.token.At),
			cmp.Compare(a.token.Zone, b.token.Zone),
			cmp.Compare(a.arcPosition(), b.arcPosition()),
		)
	}
	slices.SortFunc(list, compare)

	merged = list[:0]
	for _, p := range list {
		if last := len(merged) - 1; last >= 0 && compare(merged[last], p) == 0 {
			merged[last].Load = merged[last].Load.Plus(p.Load)
		} else {
			merged = append(merged, p)
		}
	}
	return merged
}

// buildArcs returns the arcs of a result of mergeKeys.
func buildArcs(list []assignedCost) (arcs []Arc) {
	total := Load{}
	for i := range list {
		total = total.Plus(list[i].Load)
	}

	needsNewRun := false // the arc is empty, or the previous target has its own run
	for i, p := range list {
		if i == 0 || p.token != list[i-1].token {
			arcs = append(arcs, Arc{Held: p.held, Zone: p.token.Zone})
			needsNewRun = true
		}

		a := &arcs[len(arcs)-1]
		if alone := p.Load.ratioTo(total) > ownRunThreshold; alone || needsNewRun {
			a.Runs = append(a.Runs, Run{})
			needsNewRun = alone
		}

		r := &a.Runs[len(a.Runs)-1]
		r.End = p.Key
		r.Targets++
		r.Load = r.Load.Plus(p.Load)
	}
	return arcs
}
