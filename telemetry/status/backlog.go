package status

import (
	"cmp"
	"slices"
	"time"
)

// A Backlog is the undelivered data that one node has collected for an endpoint.
type Backlog struct {
	Node  string        `json:"node"`
	Items int64         `json:"items"`
	Bytes int64         `json:"bytes"`
	Lag   time.Duration `json:"lag"`           // age of the oldest item
	Seen  time.Time     `json:"seen,omitzero"` // when a silent node last reported it

	Awaited time.Time `json:"awaited,omitzero"` // when newer data last waited for that of a silent node

	SignalUnit string `json:"signalUnit,omitempty"` // of OpenTelemetry items that all have one signal, such as "spans"
}

// AddBacklog returns list, which is sorted by node, with b added to the entry of its node.
// An empty backlog is left out.
func AddBacklog(list []Backlog, b Backlog) []Backlog {
	if b.Items == 0 {
		return list
	}

	i, found := slices.BinarySearchFunc(list, b.Node, func(x Backlog, node string) int {
		return cmp.Compare(x.Node, node)
	})
	list = slices.Clone(list)
	if !found {
		return slices.Insert(list, i, b)
	}

	x := &list[i]
	x.Items += b.Items
	x.Bytes += b.Bytes
	x.Lag = max(x.Lag, b.Lag)
	if b.Awaited.After(x.Awaited) {
		x.Awaited = b.Awaited
	}
	if x.SignalUnit != b.SignalUnit {
		x.SignalUnit = ""
	}
	return list
}
