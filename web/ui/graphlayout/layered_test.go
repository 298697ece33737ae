package graphlayout

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"testing"
)

// randomGraph returns a graph of n nodes, with cycles and self-loops.
func randomGraph(seed uint64, n, edges int) Graph {
	r := rand.New(rand.NewPCG(seed, 1))
	var g Graph
	for range n {
		g.Sizes = append(g.Sizes, Size{80 + 100*r.Float64(), 30 + 20*r.Float64()})
	}
	for range edges {
		g.Edges = append(g.Edges, [2]int{r.IntN(n), r.IntN(n)})
	}
	return g
}

// overlap reports whether boxes a and b intersect.
func overlap(a, b Point, sizeA, sizeB Size) bool {
	const rounding = 1e-6
	return a.X+sizeA.W > b.X+rounding && b.X+sizeB.W > a.X+rounding &&
		a.Y+sizeA.H > b.Y+rounding && b.Y+sizeB.H > a.Y+rounding
}

func TestBoxesDoNotOverlapAndStayInside(t *testing.T) {
	for seed := range uint64(200) {
		n := int(seed%40) + 1
		g := randomGraph(seed, n, n+int(seed%17))
		l := Lay(g)
		for i, a := range l.Nodes {
			if a.X < 0 || a.Y < -1e-6 || a.X+g.Sizes[i].W > l.Size.W+1e-6 || a.Y+g.Sizes[i].H > l.Size.H+1e-6 {
				t.Errorf("seed %d: node %d at %v is outside %v", seed, i, a, l.Size)
			}
			for j := range i {
				if overlap(a, l.Nodes[j], g.Sizes[i], g.Sizes[j]) {
					t.Errorf("seed %d: nodes %d and %d overlap", seed, i, j)
				}
			}
		}
	}
}

func TestEdgesWithoutCyclesLeadToTheRight(t *testing.T) {
	for seed := range uint64(100) {
		g := randomGraph(seed, 30, 50)
		for i, e := range g.Edges {
			g.Edges[i] = [2]int{min(e[0], e[1]), max(e[0], e[1])}
		}
		for i, points := range Lay(g).Edges {
			if (points == nil) != (g.Edges[i][0] == g.Edges[i][1]) {
				t.Errorf("seed %d: edge %v has points %v", seed, g.Edges[i], points)
			}
			for j := 1; j < len(points); j++ {
				if points[j].X < points[j-1].X {
					t.Errorf("seed %d: edge %v runs back: %v", seed, g.Edges[i], points)
				}
			}
		}
	}
}

func TestEdgesTouchTheirBoxes(t *testing.T) {
	g := randomGraph(3, 12, 20)
	l := Lay(g)
	for i, points := range l.Edges {
		if points == nil {
			continue
		}
		from, to := g.Edges[i][0], g.Edges[i][1]
		first, last := points[0], points[len(points)-1]
		for _, end := range []struct {
			p    Point
			node int
		}{{first, from}, {last, to}} {
			box := l.Nodes[end.node]
			middle := box.Y + g.Sizes[end.node].H/2
			atSide := end.p.X == box.X || end.p.X == box.X+g.Sizes[end.node].W
			if !atSide || end.p.Y < middle-1e-6 || end.p.Y > middle+1e-6 {
				t.Errorf("edge %d to %d ends at %v, not at the side of %v", from, to, end.p, box)
			}
		}
	}
}

func TestSameGraphSameLayout(t *testing.T) {
	g := randomGraph(7, 40, 60)
	if a, b := Lay(g), Lay(g); !reflect.DeepEqual(a, b) {
		t.Error("two layouts of one graph differ")
	}
}

// Avoidable crossings are removed, and a linear pipeline is a straight line.
func TestSimpleGraphsHaveNoCrossings(t *testing.T) {
	box := Size{100, 40}
	line := Lay(Graph{Sizes: []Size{box, box, box}, Edges: [][2]int{{0, 1}, {1, 2}}})
	for i, want := range []Point{{0, 0}, {190, 0}, {380, 0}} {
		if line.Nodes[i] != want {
			t.Errorf("node %d of a line is at %v; want %v", i, line.Nodes[i], want)
		}
	}
	twisted := Graph{Sizes: make([]Size, 6), Edges: [][2]int{{0, 5}, {1, 4}, {2, 3}}}
	vertices := make([]vertex, 6)
	for i, layer := range assignLayers(6, twisted.Edges) {
		vertices[i].layer = layer
	}
	vertices, _ = splitLongEdges(vertices, twisted.Edges)
	if n := countCrossings(vertices, orderLayers(vertices)); n != 0 {
		t.Errorf("three edges that need not cross have %d crossings", n)
	}
	if empty := Lay(Graph{}); len(empty.Nodes) != 0 {
		t.Errorf("the empty graph has nodes: %v", empty)
	}
}

func TestCrossingCountMatchesBruteForce(t *testing.T) {
	for seed := range uint64(100) {
		g := randomGraph(seed, 20, 40)
		edges := breakCycles(len(g.Sizes), g.Edges)
		vertices := make([]vertex, len(g.Sizes))
		for i, layer := range assignLayers(len(g.Sizes), edges) {
			vertices[i].layer = layer
		}
		vertices, _ = splitLongEdges(vertices, edges)
		rows := startingOrder(vertices)
		at, want := indicesInLayer(vertices, rows), 0
		for _, row := range rows {
			for i, a := range row {
				for _, b := range row[i+1:] {
					for _, endA := range vertices[a].right {
						for _, endB := range vertices[b].right {
							if at[endA] > at[endB] {
								want++
							}
						}
					}
				}
			}
		}
		if got := countCrossings(vertices, rows); got != want {
			t.Errorf("seed %d: %d crossings; want %d", seed, got, want)
		}
	}
}

func BenchmarkLay(b *testing.B) {
	for _, n := range []int{50, 500, 5000} {
		g := randomGraph(1, n, n)
		for i, e := range g.Edges { // as in a configuration: many into few
			g.Edges[i] = [2]int{max(e[0], n/10), e[1] % (n / 10)}
		}
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			for b.Loop() {
				Lay(g)
			}
		})
	}
}
