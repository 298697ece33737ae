package statusdiff

import (
	"slices"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/fleet"
)

// isIrregular reports whether a component is a source such as events. The later status says so, because the
// baseline of an earlier release does not.
func (c *comparison) isIrregular(id string) bool { return slices.Contains(c.irregular, c.findName(id)) }

// listIrregular returns the names of the irregular sources.
func (c *comparison) listIrregular() (names []string) {
	for _, id := range selectComponents(c.after, func(f accounting.Flow) bool { return f.IsIrregular }) {
		names = append(names, c.findName(id))
	}
	return names
}

// followsIrregular reports whether irregular sources account for the fall of another component's input.
func (c *comparison) followsIrregular(change fleet.FlowChange) bool {
	if change.Role.IsSource() || change.IsOutput {
		return false
	}

	sum := func(s *fleet.Status) (rate float64) {
		for _, f := range listFlows(s) {
			if c.isIrregular(f.Component) && f.Unit.Signal() == change.Unit.Signal() {
				rate += f.In.Settled
			}
		}
		return rate
	}
	return change.Before-change.After <= removalFactor*(sum(c.before)-sum(c.after))
}
