package graph

import (
	"slices"
	"strings"
)

// sortNodes sets m.Nodes to nodes in topological order, and otherwise in source order. Cycles are
// reported with their full path.
func (p *planner) sortNodes(m *Module, nodes []*Node) {
	w := dependencyWalk{planner: p, module: m, state: map[*Node]visitState{}}
	for _, n := range nodes {
		w.visit(n)
	}
	m.Nodes = w.done
}

// A visitState is the state of a node in a dependencyWalk.
type visitState uint8

const (
	unseen visitState = iota
	active            // on the path
	done
)

// A dependencyWalk is a depth-first search along Node.After. A node is done once all its
// dependencies are. Reaching a node that is on the current path indicates a cycle.
type dependencyWalk struct {
	*planner
	module *Module
	state  map[*Node]visitState
	path   []*Node
	done   []*Node
}

func (w *dependencyWalk) visit(n *Node) {
	switch w.state[n] {
	case done:
		return
	case active:
		w.reportCycle(w.path[slices.Index(w.path, n):])
		return
	}

	w.state[n] = active
	w.path = append(w.path, n)
	for _, o := range n.After {
		if o.Module == w.module {
			w.visit(o)
		}
	}

	w.path = w.path[:len(w.path)-1]
	w.state[n] = done
	w.done = append(w.done, n)
}

// reportCycle reports a cycle at the reference from its first node to the second.
func (w *dependencyWalk) reportCycle(path []*Node) {
	var ids []string
	for _, n := range append(slices.Clone(path), path[0]) {
		n.Unsound = true
		ids = append(ids, n.ID())
	}

	start, end := path[0].Block.NamePos, headerEnd(path[0].Block)
	next := path[1%len(path)]
	for _, c := range findSelectors(path[0].Block.Body) {
		if s := c.String(); s == next.ID() || strings.HasPrefix(s, next.ID()+".") {
			start, end = c.start, c.end
			break
		}
	}

	w.errorAt(start, end, "cycle: %s; remove one of these references", strings.Join(ids, " → "))
}
