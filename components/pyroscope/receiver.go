// Package pyroscope implements the pyroscope.* components by adapting the profile engines to the
// pipeline. See package components.
package pyroscope

import (
	core "github.com/divvy-collector/divvy/components/args/pyroscope"
	"github.com/divvy-collector/divvy/profiles"
)

// A Receiver is the capsule that holds a profile sink. It is the type of the `receiver` export and
// of the elements of forward_to.
type Receiver = core.Receiver

// Sinks returns the sinks of the receivers in list, without those that are null in the configuration.
func Sinks(list []Receiver) []profiles.Sink { return core.Sinks(list) }
