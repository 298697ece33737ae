package fleet

import "github.com/divvy-collector/divvy/cluster/owner"

// Traffic is the bytes per second that shared targets send before decompression, by where they run.
type Traffic struct {
	Host    float64 `json:"host"`   // on the host of the node that scrapes them
	Zone    float64 `json:"zone"`   // elsewhere in its zone
	Across  float64 `json:"across"` // in another zone
	Unknown float64 `json:"unknown"`
}

// Add counts the bytes per second of a target at a distance.
func (t *Traffic) Add(d owner.Distance, bytes float64) {
	byDistance := [...]*float64{&t.Host, &t.Zone, &t.Across, &t.Unknown}
	*byDistance[d] += bytes
}

// Total returns the bytes per second over all distances.
func (t Traffic) Total() float64 { return t.Host + t.Zone + t.Across + t.Unknown }

// SumTraffic returns the traffic of some nodes together.
func SumTraffic(nodes []Node) (sum Traffic) {
	for i := range nodes {
		t := nodes[i].Load.Traffic
		sum.Host += t.Host
		sum.Zone += t.Zone
		sum.Across += t.Across
		sum.Unknown += t.Unknown
	}
	return sum
}

// ListLacking returns the names of the nodes whose locality is weaker than l.
func (f *Status) ListLacking(l owner.Locality) (names []string) {
	for i := range f.Nodes {
		if f.Nodes[i].Locality < l {
			names = append(names, f.Nodes[i].Name)
		}
	}
	return names
}
