// Package layered lays out a directed graph for people who read it along its
// edges, from left to right.
//
// It is Sugiyama's method in five steps, each a function:
//
//	acyclic    edges that close a cycle are turned round
//	layers     each node is right of all that lead to it, and as near as it can be
//	chains     an edge over several layers becomes a chain of points, one in each
//	order      sweeps sort each layer by the barycentres of its neighbours; the
//	           order with the fewest crossings stays
//	heights    nodes move towards their neighbours as far as their order lets them
//
// Invariant: boxes do not overlap.
// Invariant: an edge that closes no cycle leads from left to right.
// Invariant: the same graph is laid out the same way each time.
package layered

import (
	"cmp"
	"slices"
)

// A Graph is what is laid out. Distances are in pixels.
type Graph struct {
	Sizes []Size   // of the nodes
	Edges [][2]int // from, to: indices of Sizes; edges of a node to itself are left out
	Gap   Size     // between columns and between boxes of one; zero: 90 and 18
}

// A Size is how large a box is.
type Size struct{ W, H float64 }

// A Point is a place; y grows downwards.
type Point struct{ X, Y float64 }

// A Layout is where everything is.
type Layout struct {
	Size  Size
	Nodes []Point   // top left corners
	Edges [][]Point // by the index in Graph.Edges; two points or more, nil if it was left out
}

// A vertex is a node, or a point of an edge that passes through a layer.
type vertex struct {
	layer  int
	height float64
	y      float64 // of its centre
	weight float64 // how much it wants to be level with its neighbours
	left   []int   // neighbours in the layer before
	right  []int
}

// maxSweeps bounds the work for order and for heights.
const maxSweeps = 12

// Lay returns the layout of g.
func Lay(g Graph) Layout {
	if g.Gap == (Size{}) {
		g.Gap = Size{90, 18}
	}
	edges := breakCycles(len(g.Sizes), g.Edges)
	layer := assignLayers(len(g.Sizes), edges)
	vertices := make([]vertex, len(g.Sizes))
	for i, s := range g.Sizes {
		vertices[i] = vertex{layer: layer[i], height: s.H, weight: 1}
	}
	vertices, chains := splitLongEdges(vertices, edges)
	rows := orderLayers(vertices)
	assignY(vertices, rows, g.Gap.H)
	return buildLayout(g, vertices, rows, chains)
}

// breakCycles returns the edges without those of a node to itself, which become
// {-1, -1}, and with those that close a cycle turned round.
func breakCycles(n int, edges [][2]int) [][2]int {
	out := make([][2]int, len(edges))
	next := make([][]int, n)
	for i, e := range edges {
		out[i] = e
		next[e[0]] = append(next[e[0]], i)
	}
	const fresh, open, done = 0, 1, 2
	state := make([]int, n)
	var visit func(int)
	visit = func(v int) {
		state[v] = open
		for _, i := range next[v] {
			to := edges[i][1]
			switch {
			case to == v:
				out[i] = [2]int{-1, -1}
			case state[to] == open:
				out[i] = [2]int{to, v}
			case state[to] == fresh:
				visit(to)
			}
		}
		state[v] = done
	}
	for v := range n {
		if state[v] == fresh {
			visit(v)
		}
	}
	return out
}

// assignLayers returns the layer of each node: one right of the last that leads to it.
// What nothing leads to stands just left of what it leads to.
func assignLayers(n int, edges [][2]int) []int {
	layer := make([]int, n)
	for range n { // the longest path has fewer than n edges
		moved := false
		for _, e := range edges {
			if e[0] >= 0 && layer[e[1]] <= layer[e[0]] {
				layer[e[1]] = layer[e[0]] + 1
				moved = true
			}
		}
		if !moved {
			break
		}
	}
	hasPredecessor := make([]bool, n)
	nearest := make([]int, n)
	for _, e := range edges {
		if e[0] < 0 {
			continue
		}
		hasPredecessor[e[1]] = true
		if nearest[e[0]] == 0 || layer[e[1]] < nearest[e[0]] {
			nearest[e[0]] = layer[e[1]]
		}
	}
	for v := range n {
		if !hasPredecessor[v] && nearest[v] > 0 {
			layer[v] = nearest[v] - 1
		}
	}
	return layer
}

// splitLongEdges adds a knot for each layer that an edge passes through, and connects
// neighbours. It returns the knots of each edge.
func splitLongEdges(vertices []vertex, edges [][2]int) ([]vertex, [][]int) {
	chains := make([][]int, len(edges))
	for i, e := range edges {
		if e[0] < 0 {
			continue
		}
		from, to := e[0], e[1]
		chains[i] = []int{from}
		for l := vertices[from].layer + 1; l < vertices[to].layer; l++ {
			vertices = append(vertices, vertex{layer: l, height: 4, weight: 4})
			chains[i] = append(chains[i], len(vertices)-1)
		}
		chains[i] = append(chains[i], to)
		for j := range len(chains[i]) - 1 {
			a, b := chains[i][j], chains[i][j+1]
			vertices[a].right = append(vertices[a].right, b)
			vertices[b].left = append(vertices[b].left, a)
		}
	}
	return vertices, chains
}

// orderLayers returns the knots of each layer from top to bottom.
func orderLayers(vertices []vertex) [][]int {
	rows := startingOrder(vertices)
	best, fewest := copyRows(rows), countCrossings(vertices, rows)
	for sweep := 0; sweep < maxSweeps && fewest > 0; sweep++ {
		at := indicesInLayer(vertices, rows)
		for i := range rows {
			l := i
			if sweep%2 == 1 {
				l = len(rows) - 1 - i
			}
			sortRow(vertices, rows[l], at, sweep%2 == 0)
			for j, k := range rows[l] {
				at[k] = float64(j)
			}
		}
		if c := countCrossings(vertices, rows); c < fewest {
			best, fewest = copyRows(rows), c
		}
	}
	return best
}

// startingOrder puts each knot beside those that are reached from the same one.
func startingOrder(vertices []vertex) [][]int {
	var rows [][]int
	seen := make([]bool, len(vertices))
	var visit func(int)
	visit = func(k int) {
		if seen[k] {
			return
		}
		seen[k] = true
		for len(rows) <= vertices[k].layer {
			rows = append(rows, nil)
		}
		rows[vertices[k].layer] = append(rows[vertices[k].layer], k)
		for _, next := range vertices[k].right {
			visit(next)
		}
		for _, next := range vertices[k].left {
			visit(next)
		}
	}
	for k := range vertices {
		visit(k)
	}
	return rows
}

// sortRow sorts a layer by the mean place of the neighbours on one side. Who has
// none there keeps its place.
func sortRow(vertices []vertex, row []int, at []float64, byLeft bool) {
	want := make(map[int]float64, len(row))
	for _, k := range row {
		neighbours := vertices[k].right
		if byLeft {
			neighbours = vertices[k].left
		}
		want[k] = at[k]
		if len(neighbours) > 0 {
			want[k] = mean(neighbours, at)
		}
	}
	slices.SortStableFunc(row, func(a, b int) int { return cmp.Compare(want[a], want[b]) })
}

// mean returns the mean of at over the indices.
func mean(indices []int, at []float64) float64 {
	sum := 0.0
	for _, i := range indices {
		sum += at[i]
	}
	return sum / float64(len(indices))
}

// indicesInLayer returns the place of each knot in its layer.
func indicesInLayer(vertices []vertex, rows [][]int) []float64 {
	at := make([]float64, len(vertices))
	for _, row := range rows {
		for j, k := range row {
			at[k] = float64(j)
		}
	}
	return at
}

// copyRows returns rows that do not change with the given ones.
func copyRows(rows [][]int) [][]int {
	out := make([][]int, len(rows))
	for i, row := range rows {
		out[i] = slices.Clone(row)
	}
	return out
}

// countCrossings returns how many pairs of edges between neighbouring layers cross.
func countCrossings(vertices []vertex, rows [][]int) int {
	at := indicesInLayer(vertices, rows)
	n := 0
	for i, row := range rows {
		if i+1 == len(rows) {
			break
		}
		ends := make(fenwickTree, len(rows[i+1])+1) // of the edges that begin further up
		before := 0
		for _, k := range row {
			for _, to := range vertices[k].right {
				n += before - ends.prefixSum(int(at[to]))
			}
			for _, to := range vertices[k].right {
				ends.add(int(at[to]))
			}
			before += len(vertices[k].right)
		}
	}
	return n
}

// A fenwickTree counts things by their place, and answers how many there are up to one.
// It is a Fenwick tree, so both take the logarithm of the number of places.
type fenwickTree []int

// add counts one at a place from 0.
func (t fenwickTree) add(index int) {
	for i := index + 1; i < len(t); i += i & -i {
		t[i]++
	}
}

// prefixSum returns how many were counted at a place and before it.
func (t fenwickTree) prefixSum(index int) (n int) {
	for i := index + 1; i > 0; i -= i & -i {
		n += t[i]
	}
	return n
}
