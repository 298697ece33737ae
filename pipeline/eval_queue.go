package pipeline

import "container/heap"

// An evalQueue holds the nodes to evaluate, in evaluation order and without duplicates.
type evalQueue struct {
	nodes  []*node // a heap
	queued map[*node]bool
}

// add adds the nodes that are not queued yet.
func (a *evalQueue) add(nodes []*node) {
	for _, n := range nodes {
		if !a.queued[n] {
			a.queued[n] = true
			heap.Push(a, n)
		}
	}
}

// popFirst removes the first node and returns it.
func (a *evalQueue) popFirst() *node {
	n := heap.Pop(a).(*node)
	delete(a.queued, n)
	return n
}

// Len and the following methods implement heap.Interface.
func (a *evalQueue) Len() int           { return len(a.nodes) }
func (a *evalQueue) Less(i, j int) bool { return a.nodes[i].order < a.nodes[j].order }
func (a *evalQueue) Swap(i, j int)      { a.nodes[i], a.nodes[j] = a.nodes[j], a.nodes[i] }
func (a *evalQueue) Push(n any)         { a.nodes = append(a.nodes, n.(*node)) }
func (a *evalQueue) Pop() any {
	last := len(a.nodes) - 1
	n := a.nodes[last]
	a.nodes = a.nodes[:last]
	return n
}
