package graphlayout

import "slices"

// assignY sets the y of each vertex. In each sweep, every layer moves as close to its neighbours as
// the order and the gap allow.
func assignY(vertices []vertex, rows [][]int, gap float64) {
	for _, row := range rows {
		y := 0.0
		for _, k := range row {
			vertices[k].y = y + vertices[k].height/2
			y += vertices[k].height + gap
		}
	}

	for sweep := range maxSweeps {
		for i := range rows {
			l := i
			if sweep%2 == 1 {
				l = len(rows) - 1 - i
			}
			alignLayer(vertices, rows[l], gap)
		}
	}
}

// alignLayer moves the vertices of a layer as close to their idealY as possible, by least squares,
// while preserving order and gap.
//
// After subtracting the space that the preceding vertices need, the positions must be
// non-decreasing. This is isotonic regression: adjacent vertices that violate the order are pooled
// and share their mean.
func alignLayer(vertices []vertex, row []int, gap float64) {
	type pool struct{ sum, weight, count float64 }
	var pools []pool
	offset := make([]float64, len(row))

	for i, k := range row {
		if i > 0 {
			offset[i] = offset[i-1] + (vertices[row[i-1]].height+vertices[k].height)/2 + gap
		}
		pools = append(pools, pool{(idealY(vertices, k) - offset[i]) * vertices[k].weight, vertices[k].weight, 1})

		for n := len(pools) - 1; n > 0 && pools[n-1].sum*pools[n].weight > pools[n].sum*pools[n-1].weight; n-- {
			pools[n-1].sum += pools[n].sum
			pools[n-1].weight += pools[n].weight
			pools[n-1].count += pools[n].count
			pools = pools[:n]
		}
	}

	i := 0
	for _, p := range pools {
		for range int(p.count) {
			vertices[row[i]].y = p.sum/p.weight + offset[i]
			i++
		}
	}
}

// idealY returns the mean y of a vertex's neighbours, or its current y if it has none.
func idealY(vertices []vertex, k int) float64 {
	sum := 0.0
	n := 0
	for _, neighbours := range [][]int{vertices[k].left, vertices[k].right} {
		for _, other := range neighbours {
			sum += vertices[other].y
			n++
		}
	}

	if n == 0 {
		return vertices[k].y
	}
	return sum / float64(n)
}

// buildLayout computes the final coordinates, starting at zero. Each column is as wide as its
// widest box.
func buildLayout(g Graph, vertices []vertex, rows [][]int, chains [][]int) Layout {
	left, widths := columnBounds(g, rows)
	last := len(rows) - 1
	width := 0.0
	if last >= 0 {
		width = left[last] + widths[last]
	}

	top, bottom := 0.0, 0.0
	for i, k := range vertices {
		if i == 0 || k.y-k.height/2 < top {
			top = k.y - k.height/2
		}
		if i == 0 || k.y+k.height/2 > bottom {
			bottom = k.y + k.height/2
		}
	}

	out := Layout{Size: Size{W: width, H: bottom - top}}
	for i, s := range g.Sizes {
		k := vertices[i]
		out.Nodes = append(out.Nodes, Point{left[k.layer], k.y - s.H/2 - top})
	}

	for i, c := range chains {
		var points []Point
		for j, at := range c {
			k := vertices[at]
			if j > 0 {
				points = append(points, Point{left[k.layer], k.y - top})
			}
			if j < len(c)-1 {
				right := left[k.layer] + widths[k.layer] // a dummy vertex spans its whole column
				if at < len(g.Sizes) {
					right = left[k.layer] + g.Sizes[at].W
				}
				points = append(points, Point{right, k.y - top})
			}
		}

		if len(points) > 0 && g.Edges[i][0] != c[0] {
			slices.Reverse(points) // breakCycles reversed the edge
		}
		out.Edges = append(out.Edges, points)
	}
	return out
}

// columnBounds returns the left edge and the width of each layer.
func columnBounds(g Graph, rows [][]int) (left, widths []float64) {
	at := 0.0
	for _, row := range rows {
		width := columnWidth(g, row)
		left = append(left, at)
		widths = append(widths, width)
		at += width + g.Gap.W
	}
	return left, widths
}

// columnWidth returns the width of the widest box of a layer.
func columnWidth(g Graph, row []int) float64 {
	widest := 0.0
	for _, k := range row {
		if k < len(g.Sizes) {
			widest = max(widest, g.Sizes[k].W)
		}
	}
	return widest
}
