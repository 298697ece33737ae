package plan

import (
	"fmt"
	"maps"
	"slices"

	"github.com/divvy-collector/divvy/pipeline/component"
)

// findLostPositions adds a hazard for each source of logs that several new ones replace.
func (p *Plan) findLostPositions(before, after graph) {
	for _, id := range slices.Sorted(maps.Keys(before)) {
		isSplit := after[id] == nil && len(after.listSuccessors(before[id])) > 1
		if isSplit && before[id].declared.Traits.Has(component.StoresPositions) {
			p.Hazards = append(p.Hazards, fmt.Sprintf("Several sources would replace %s, and at most one gets its read "+
				"positions. The others would send its logs again, or skip lines if they start at the end.", id))
		}
	}
}

// A label such as the level multiplies the streams too, but by less, and many lines share each of them.
const (
	maxStreamGrowth   = 5
	minLinesPerStream = 2
	minStreams        = 20
)

// checkStreams adds a hazard if nearly every line of a sample gets a stream of its own.
func (p *Plan) checkStreams(e ItemEffect) {
	s := e.Streams
	if s == nil || s.Before == 0 {
		return
	}

	if s.After >= max(minStreams, maxStreamGrowth*s.Before) && e.After < minLinesPerStream*s.After {
		p.Hazards = append(p.Hazards, fmt.Sprintf("%d lines of %s would form %d streams instead of %d. "+
			"Put values that differ between lines into structured metadata, not into labels.", e.After, e.Source, s.After, s.Before))
	}
}
