// Package pyroscope has the capsule of the pyroscope.* components, for code that must not link them.
package pyroscope

import (
	"slices"

	"github.com/grafana/alloy/syntax"

	"github.com/divvy-collector/divvy/profiles"
)

// A Receiver is the capsule that holds a profile sink. It is the type of the `receiver` export and
// of the elements of forward_to. Receivers are equal if they hold the same sink; never compare
// sinks by their contents.
type Receiver struct{ Sink profiles.Sink }

var _ syntax.Capsule = Receiver{}

// AlloyCapsule marks the type as a capsule of the configuration language.
func (Receiver) AlloyCapsule() {}

// Sinks returns the sinks of the receivers in list. It skips receivers that are null in the
// configuration.
func Sinks(list []Receiver) []profiles.Sink {
	out := make([]profiles.Sink, 0, len(list))
	for _, r := range list {
		if r.Sink != nil {
			out = append(out, r.Sink)
		}
	}
	return slices.Clip(out)
}
