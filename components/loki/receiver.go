// Package loki implements the loki.* components that need no large library, so that divvy-slim can
// link them. Package components/loki/extra has the others.
package loki

import (
	"slices"

	"github.com/grafana/alloy/syntax"

	"github.com/divvy-collector/divvy/logs"
)

// A Receiver is the capsule that holds a log sink. It is the type of the `receiver` export and of
// the elements of forward_to. Receivers are equal if they hold the same sink; never compare sinks
// by their contents.
type Receiver struct {
	Sink logs.Sink
	ID   string // of the exporting component; may be empty
}

var _ syntax.Capsule = Receiver{}

// AlloyCapsule marks the type as a capsule of the configuration language.
func (Receiver) AlloyCapsule() {}

// Sinks returns the sinks of the receivers in list. It skips receivers that are null in the
// configuration. If there are several, each gets its own logs.Branch.
func Sinks(list []Receiver) []logs.Sink {
	out := make([]logs.Sink, 0, len(list))
	for _, r := range list {
		switch {
		case r.Sink == nil:
		case len(list) > 1 && r.ID != "":
			out = append(out, logs.WithBranch(r.Sink, r.ID))
		default:
			out = append(out, r.Sink)
		}
	}
	return slices.Clip(out)
}
