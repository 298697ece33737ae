package pipeline

import "container/heap"

// An evalQueue holds the nodes to evaluate, in evaluation order and without duplicates.
type evalQueue struct {
	nodes  []*node // a heap
	queued map[*node]bool
}

// add adds the nodes that are not queued yet.
func (q *evalQueue) add(nodes []*node) {
	for _, n := range nodes {
		if !q.queued[n] {
			q.queued[n] = true
			heap.Push(q, n)
		}
	}
}

// popFirst removes the first node and returns it.
func (q *evalQueue) popFirst() *node {
	n := heap.Pop(q).(*node)
	delete(q.queued, n)
	return n
}

// Len and the following methods implement heap.Interface.
func (q *evalQueue) Len() int           { return len(q.nodes) }
func (q *evalQueue) Less(i, j int) bool { return q.nodes[i].order < q.nodes[j].order }
func (q *evalQueue) Swap(i, j int)      { q.nodes[i], q.nodes[j] = q.nodes[j], q.nodes[i] }
func (q *evalQueue) Push(n any)         { q.nodes = append(q.nodes, n.(*node)) }
func (q *evalQueue) Pop() any {
	last := len(q.nodes) - 1
	n := q.nodes[last]
	q.nodes = q.nodes[:last]
	return n
}
