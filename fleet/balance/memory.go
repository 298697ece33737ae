package balance

import "math"

const (
	// FullAt is the part of its memory from which on a node is full.
	FullAt = 0.8

	// maxShareReduction is the part of its fair share that a full node gives away at most: it may be
	// full of something else than series.
	maxShareReduction = 0.25
)

// reduceShareIfFull makes the share of a full node so much smaller that memory is left with it.
func (n *node) reduceShareIfFull() {
	if n.full = n.Memory > FullAt; n.full {
		n.fair[0] = max(min(n.fair[0], n.load[0]*FullAt/n.Memory), n.fair[0]*(1-maxShareReduction))
	}
}

// listFullNodes returns the names of the nodes that are full.
func (p *plan) listFullNodes() (names []string) {
	for _, n := range p.nodes {
		if n.full {
			names = append(names, n.Name)
		}
	}
	return names
}

// A Room is the memory of all nodes.
type Room struct {
	Needed  int `json:"needed"`  // nodes like these that would hold everything without being full; 0: not known
	Missing int `json:"missing"` // of them, that are not there
	Series  int `json:"series"`  // for which there is no room
}

// RoomOf returns whether nodes have room for what they carry. Without the limits of all of
// them, in bytes, it is not known.
func RoomOf(nodes []Node, limits []int64) Room {
	total, used, series := 0.0, 0.0, 0.0
	for i, n := range nodes {
		if limits[i] <= 0 || n.Memory <= 0 {
			return Room{}
		}
		total, used = total+float64(limits[i]), used+n.Memory*float64(limits[i])
		for _, a := range n.Arcs {
			for _, r := range a.Runs {
				series += r.Load[0]
			}
		}
	}
	if len(nodes) == 0 {
		return Room{}
	}
	nodesFull := used / (FullAt * total / float64(len(nodes)))
	r := Room{Needed: int(min(math.Ceil(nodesFull), math.MaxInt32))}
	if r.Missing = max(0, r.Needed-len(nodes)); r.Missing > 0 {
		r.Series = int(min(max(series*(1-float64(len(nodes))/nodesFull), 0), math.MaxInt64/2))
	}
	return r
}
