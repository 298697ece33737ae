package explain

import (
	"fmt"
	"slices"
)

// A Write is a series that a target sends to a receiver.
type Write struct {
	Series      uint64 `json:"series,string"` // the hash of its labels, receiver and tenant
	Source      uint64 `json:"source,string"` // the hash of the target and its component
	Description string `json:"description"`   // of the series
	Target      string `json:"target"`        // its URL
	Job         string `json:"job,omitempty"`
}

// listCollisions returns trails for the series that several targets write.
func listCollisions(parts []Part) []Trail {
	type nodeWrite struct {
		Write
		node string
	}

	var collisions Report
	firsts := map[uint64]nodeWrite{}
	for _, part := range parts {
		for _, w := range part.Writes {
			first, exists := firsts[w.Series]
			if !exists {
				firsts[w.Series] = nodeWrite{w, part.Node}
			}
			if !exists || first.Source == w.Source {
				continue
			}

			text := fmt.Sprintf("the targets %s and %s both write %s, so the receiver mixes or rejects their samples",
				first.Target, w.Target, w.Description)
			collisions.Add(Trail{
				Outcome:  Collides,
				Job:      w.Job,
				Count:    1,
				Nodes:    slices.Compact(slices.Sorted(slices.Values([]string{first.node, part.Node}))),
				Steps:    []Step{{Stage: Delivery, Text: text}},
				Evidence: SameItem,
			})
		}
	}
	return collisions.Trails
}
