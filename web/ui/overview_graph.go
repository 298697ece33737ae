package ui

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
)

const (
	// maxUncollapsed is the number of components up to which the overview has room for each one.
	maxUncollapsed = 12

	// maxOverviewWidth is the widest drawing whose type is still legible when it is scaled to a laptop.
	maxOverviewWidth = 1540
)

// fitOverview returns the most detailed drawing of p that fits the overview.
func (p graphPage) fitOverview() graphPage {
	if len(p.Nodes) <= maxUncollapsed {
		if whole := p.layOut(); whole.Width <= maxOverviewWidth {
			return whole
		}
	}

	for _, byStage := range []bool{true, false} {
		collapsed := p.collapseHealthy(byStage).layOut()
		if collapsed.TooMany == 0 && collapsed.Width <= maxOverviewWidth {
			return collapsed
		}
	}
	return p.omitHealthy().layOut()
}

// A graphStage is the part of a pipeline to which a component belongs.
type graphStage int

const (
	stageInput     graphStage = iota // provides targets or other arguments
	stageSource                      // sends data, and receives none
	stageProcessor                   // receives and sends data
	stageWriter                      // receives data, and sends none
)

// listStages returns the stage of each node. It uses the edges, because a module has no role.
func (p graphPage) listStages() []graphStage {
	sends := make([]bool, len(p.Nodes))
	receives := make([]bool, len(p.Nodes))
	for _, e := range p.Edges {
		if e.Data {
			sends[e.from] = true
			receives[e.to] = true
		}
	}

	stages := make([]graphStage, len(p.Nodes))
	for i := range stages {
		switch {
		case sends[i] && receives[i]:
			stages[i] = stageProcessor
		case sends[i]:
			stages[i] = stageSource
		case receives[i]:
			stages[i] = stageWriter
		}
	}
	return stages
}

// listEssential returns the indices of the nodes that always get their own box: the writers, and the
// components that are not healthy or drop data.
func (p graphPage) listEssential() (list []int) {
	for i, stage := range p.listStages() {
		dropsData := stage == stageProcessor && p.Nodes[i].Loss != ""
		if stage == stageWriter || p.Nodes[i].State != healthyState || dropsData {
			list = append(list, i)
		}
	}
	return list
}

// listNeighbours returns the successors and the predecessors of each node.
func (p graphPage) listNeighbours() (next, previous [][]int) {
	next = make([][]int, len(p.Nodes))
	previous = make([][]int, len(p.Nodes))
	for _, e := range p.Edges {
		next[e.from] = append(next[e.from], e.to)
		previous[e.to] = append(previous[e.to], e.from)
	}
	return next, previous
}

// listReachable returns start and the nodes to which a path leads from it.
func listReachable(neighbours [][]int, start int) []int {
	list := []int{start}
	isListed := map[int]bool{start: true}
	for k := 0; k < len(list); k++ {
		for _, i := range neighbours[list[k]] {
			if !isListed[i] {
				isListed[i] = true
				list = append(list, i)
			}
		}
	}
	return list
}

// collapseHealthy merges the components that have the same essential nodes before and after them, so
// that merging creates no cycle. An essential node counts as both before and after itself, which
// keeps it apart from all others.
func (p graphPage) collapseHealthy(byStage bool) graphPage {
	positions := make([]struct {
		before, after []int
		stage         graphStage
	}, len(p.Nodes))

	next, previous := p.listNeighbours()
	for _, essential := range p.listEssential() {
		for _, i := range listReachable(next, essential) {
			positions[i].before = append(positions[i].before, essential)
		}
		for _, i := range listReachable(previous, essential) {
			positions[i].after = append(positions[i].after, essential)
		}
	}
	if byStage {
		for i, stage := range p.listStages() {
			positions[i].stage = stage
		}
	}

	var groups [][]graphNode
	indices := map[string]int{} // of groups, by position
	boxes := make([]int, len(p.Nodes))
	for i, n := range p.Nodes {
		key := fmt.Sprint(positions[i])
		if _, ok := indices[key]; !ok {
			indices[key] = len(groups)
			groups = append(groups, nil)
		}
		boxes[i] = indices[key]
		groups[boxes[i]] = append(groups[boxes[i]], n)
	}

	collapsed := graphPage{Edges: mergeEdges(p.Edges, boxes)}
	for _, members := range groups {
		collapsed.Nodes = append(collapsed.Nodes, newGroupNode(members))
	}
	return collapsed
}

// omitHealthy returns only the essential nodes, with edges across the omitted ones.
func (p graphPage) omitHealthy() graphPage {
	essential := p.listEssential()
	reduced := graphPage{Omitted: len(p.Nodes) - len(essential)}

	next, _ := p.listNeighbours()
	boxes := slices.Repeat([]int{-1}, len(p.Nodes))
	for box, i := range essential {
		boxes[i] = box
		next[i] = nil // a path ends at the first essential node
		reduced.Nodes = append(reduced.Nodes, p.Nodes[i])
	}

	var bridges []graphEdge
	for _, e := range p.Edges {
		if boxes[e.from] < 0 {
			continue
		}
		for _, i := range listReachable(next, e.to) {
			if boxes[i] >= 0 {
				e.to = i
				bridges = append(bridges, e)
			}
		}
	}

	reduced.Edges = mergeEdges(bridges, boxes)
	return reduced
}

// mergeEdges returns the edges between boxes. boxes has the box of each node. The output of a
// component counts once, even if it goes to several components in a box.
func mergeEdges(edges []graphEdge, boxes []int) (merged []graphEdge) {
	indices := map[[2]int]int{}    // of merged, by the two boxes
	isCounted := map[[2]int]bool{} // by source node and destination box
	for _, e := range edges {
		from, to := boxes[e.from], boxes[e.to]
		if from == to || isCounted[[2]int{e.from, to}] {
			continue
		}
		isCounted[[2]int{e.from, to}] = true

		i, ok := indices[[2]int{from, to}]
		if !ok {
			i = len(merged)
			indices[[2]int{from, to}] = i
			merged = append(merged, graphEdge{from: from, to: to})
		}
		merged[i].add(e)
	}
	return merged
}

// newGroupNode returns one box for several healthy components, or the box of a single one.
func newGroupNode(members []graphNode) graphNode {
	if len(members) == 1 {
		return members[0]
	}

	counts := map[string]int{}
	for _, m := range members {
		counts[cmp.Or(m.Kind, m.Label)]++
	}
	kinds := slices.SortedFunc(maps.Keys(counts), func(a, b string) int {
		return cmp.Or(counts[b]-counts[a], cmp.Compare(a, b))
	})

	const maxLines = 4
	n := graphNode{Label: plural(len(members), "component"), State: healthyState}
	for i, kind := range kinds {
		if i == maxLines-1 && len(kinds) > maxLines {
			n.Members = append(n.Members, plural(len(kinds)-i, "other type"))
			break
		}
		n.Members = append(n.Members, fmt.Sprintf("%d %s", counts[kind], kind))
	}

	n.W = max(measureBox(n.Label), measureBox(n.Members...))
	n.H = graphNodeHeight + graphLineHeight*float64(len(n.Members)-1)
	return n
}

// ListByUrgency returns the boxes for a screen that is too narrow for the drawing: the failing ones
// first, and the others from the end of the pipeline.
func (p graphPage) ListByUrgency() []graphNode {
	return slices.SortedStableFunc(slices.Values(p.Nodes), func(a, b graphNode) int {
		byState := slices.Index(healthOrder[:], a.State) - slices.Index(healthOrder[:], b.State)
		return cmp.Or(byState, rankSeverity(a.Severity)-rankSeverity(b.Severity), cmp.Compare(b.X, a.X))
	})
}
