package balance

import (
	"cmp"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/fleet/owner"
)

const (
	// held is how long what has moved stays where it is.
	held = time.Hour

	// grain is the part of its node's load from which on a target is a run by itself.
	grain = 0.005
)

// A Cost is what one target costs who owns it.
type Cost struct {
	Key  owner.Key
	Load Load
}

// A placed is a Cost with the token that serves it.
type placed struct {
	Cost
	token owner.Key
	held  bool // see Arc
}

// after returns how far key is behind the token before: keys of one arc ascend by it,
// around the end of the ring, too.
func (p *placed) after() uint64 { return uint64(p.Key - p.token - 1) }

// Survey returns what each member that serves at t owns of these targets, by name.
// What was lent within an hour stays, unless that was before changed, when a node last came
// or went: it was placed for another cluster.
func Survey(view owner.View, t, changed time.Time, costs []Cost) []Node {
	var nodes []Node
	for _, m := range view.Members() {
		if m.Serves(t) {
			nodes = append(nodes, Node{Name: m.Name})
		}
	}
	owned := make([][]placed, len(nodes))
	for _, c := range costs {
		m, ok := view.Owner(c.Key, t)
		i, found := slices.BinarySearchFunc(nodes, m.Name, func(n Node, name string) int { return cmp.Compare(n.Name, name) })
		if ok && found {
			token, since := view.Token(c.Key, t)
			owned[i] = append(owned[i], placed{c, token, since.After(changed) && t.Sub(since) < held})
		}
	}
	for i := range nodes {
		nodes[i].Arcs = arcsOf(owned[i])
	}
	return nodes
}

// arcsOf returns the arcs of one node's targets.
func arcsOf(list []placed) (arcs []Arc) {
	slices.SortFunc(list, func(a, b placed) int { return cmp.Or(cmp.Compare(a.token, b.token), cmp.Compare(a.after(), b.after())) })
	total := Load{}
	for i := range list {
		total = total.Plus(list[i].Load)
	}
	heavy := false // the run before is one target
	for i, p := range list {
		if i == 0 || p.token != list[i-1].token {
			arcs = append(arcs, Arc{Held: p.held})
			heavy = true
		}
		a := &arcs[len(arcs)-1]
		if alone := p.Load.of(total) > grain; alone || heavy {
			a.Runs = append(a.Runs, Run{})
			heavy = alone
		}
		r := &a.Runs[len(a.Runs)-1]
		r.End, r.Targets, r.Load = p.Key, r.Targets+1, r.Load.Plus(p.Load)
	}
	return arcs
}
