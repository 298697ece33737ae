package args

import (
	"slices"

	"github.com/grafana/alloy/syntax"

	"github.com/divvy-collector/divvy/telemetry"
)

// A Receiver is the capsule around a sink of metrics: the export `receiver`
// and the elements of forward_to. Receivers are equal if they hold the same
// sink; never compare sinks by what they contain.
type Receiver struct{ Sink telemetry.Sink }

var _ syntax.Capsule = Receiver{}

// AlloyCapsule marks the type as a capsule of the language.
func (Receiver) AlloyCapsule() {}

// Sinks returns the sinks of the receivers in list. It skips receivers that are null in the
// configuration.
func Sinks(list []Receiver) []telemetry.Sink {
	out := make([]telemetry.Sink, 0, len(list))
	for _, r := range list {
		if r.Sink != nil {
			out = append(out, r.Sink)
		}
	}
	return slices.Clip(out)
}
