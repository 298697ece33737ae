package balance

import "math"

const (
	// FullAt is the Node.Memory above which a node is full. The rest is room for growth while plans move
	// targets away, which takes minutes.
	FullAt = 0.8

	// maxShareReduction is the largest fraction of its fair share that a full node sheds, because
	// series may not be the cause of its memory use.
	maxShareReduction = 0.25
)

// reduceShareIfFull lowers the fair share of a full node, to bring its memory use down to FullAt.
func (n *node) reduceShareIfFull() {
	n.full = n.Memory > FullAt
	if n.full {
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

// A Room describes whether the cluster has enough memory.
type Room struct {
	Needed  int `json:"needed"`  // nodes of average size that would hold the load without being full; 0: not known
	Missing int `json:"missing"` // number of nodes to add
	Series  int `json:"series"`  // series that do not fit
}

// RoomOf computes whether the nodes have enough memory for their load. limits has their memory
// limits in bytes. The result is zero unless the limit and usage of every node are known.
func RoomOf(nodes []Node, limits []int64) Room {
	if len(nodes) == 0 {
		return Room{}
	}

	var total, used, series float64
	for i, n := range nodes {
		if limits[i] <= 0 || n.Memory <= 0 {
			return Room{}
		}

		total += float64(limits[i])
		used += n.Memory * float64(limits[i])
		for _, a := range n.Arcs {
			for _, r := range a.Runs {
				series += r.Load[0]
			}
		}
	}

	nodesFull := used / (FullAt * total / float64(len(nodes)))
	r := Room{Needed: int(min(math.Ceil(nodesFull), math.MaxInt32))}
	r.Missing = max(0, r.Needed-len(nodes))
	if r.Missing > 0 {
		r.Series = int(min(max(series*(1-float64(len(nodes))/nodesFull), 0), math.MaxInt64/2))
	}
	return r
}
