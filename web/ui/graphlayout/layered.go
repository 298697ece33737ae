// Package graphlayout lays out a directed graph so that its edges run from left to right.
//
// It is Sugiyama's method in five steps, each a function:
//
//	breakCycles     reverses the edges that close a cycle
//	assignLayers    puts each node right of its predecessors, as close as possible
//	splitLongEdges  adds a dummy vertex in each layer that an edge crosses
//	orderLayers     sorts each layer by the barycentres of its neighbours, in sweeps,
//	                and keeps the order with the fewest crossings
//	assignY         moves nodes towards their neighbours, preserving their order
//
// Invariant: boxes do not overlap.
// Invariant: an edge that closes no cycle leads from left to right.
// Invariant: the same graph is laid out the same way each time.
package graphlayout

import (
	"cmp"
	"slices"
)

// A Graph is the input of Lay. Distances are in pixels.
type Graph struct {
	Sizes []Size   // of the nodes
	Edges [][2]int // from, to: indices of Sizes; self-loops are omitted
	Gap   Size     // between columns, and between boxes in a column; zero: 90 and 18
}

// A Size is a width and a height.
type Size struct{ W, H float64 }

// A Point is a position; y grows downwards.
type Point struct{ X, Y float64 }

// A Layout holds the positions of nodes and edges.
type Layout struct {
	Size  Size
	Nodes []Point   // top left corners
	Edges [][]Point // by the index in Graph.Edges; two points or more, nil if it was left out
}

// A vertex is a node, or a dummy point where an edge crosses a layer.
type vertex struct {
	layer  int
	height float64
	y      float64 // of its centre
	weight float64 // how strongly it is aligned with its neighbours
	left   []int   // neighbours in the previous layer
	right  []int
}

// maxSweeps bounds the iterations of orderLayers and assignY.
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

// breakCycles returns a copy of edges in which each edge that closes a cycle is reversed.
// Self-loops become {-1, -1}.
func breakCycles(n int, edges [][2]int) [][2]int {
	out := make([][2]int, len(edges))
	next := make([][]int, n)
	for i, e := range edges {
		out[i] = e
		next[e[0]] = append(next[e[0]], i)
	}

	const (
		fresh = iota
		open
		done
	)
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

// assignLayers returns the layer of each node: one to the right of its rightmost predecessor. A
// node without predecessors is placed just left of its nearest successor.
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

// splitLongEdges adds a dummy vertex for each layer that an edge crosses, and connects neighbours.
// It also returns the vertices of each edge.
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

// orderLayers returns the vertices of each layer from top to bottom.
func orderLayers(vertices []vertex) [][]int {
	rows := startingOrder(vertices)
	best := copyRows(rows)
	fewest := countCrossings(vertices, rows)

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
			best = copyRows(rows)
			fewest = c
		}
	}
	return best
}

// startingOrder orders the vertices depth-first, so that connected ones are close together.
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

// sortRow sorts a layer by the mean position of each vertex's neighbours on one side. A vertex
// without such neighbours keeps its position.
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

// indicesInLayer returns the index of each vertex in its layer.
func indicesInLayer(vertices []vertex, rows [][]int) []float64 {
	at := make([]float64, len(vertices))
	for _, row := range rows {
		for j, k := range row {
			at[k] = float64(j)
		}
	}
	return at
}

// copyRows returns a deep copy of rows.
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

		ends := make(fenwickTree, len(rows[i+1])+1) // end points of the edges that start further up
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

// A fenwickTree holds a count for each index. Updates and prefix sums take logarithmic time.
type fenwickTree []int

// add increments the count at a zero-based index.
func (t fenwickTree) add(index int) {
	for i := index + 1; i < len(t); i += i & -i {
		t[i]++
	}
}

// prefixSum returns the sum of the counts up to and including index.
func (t fenwickTree) prefixSum(index int) (n int) {
	for i := index + 1; i > 0; i -= i & -i {
		n += t[i]
	}
	return n
}
