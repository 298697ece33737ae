package plan

import (
	"fmt"
	"maps"
	"slices"

	"github.com/divvy-collector/divvy/pipeline/component"
)

// findLostPositions adds a hazard for each source of logs that is renamed. Its ID names its directory.
func (p *Plan) findLostPositions(before graph) {
	for _, id := range slices.Sorted(maps.Keys(before)) {
		successor := p.findSuccessor(id)
		if successor != "" && before[id].declared.Traits.Has(component.StoresPositions) {
			p.Hazards = append(p.Hazards, fmt.Sprintf("%s would not have the read positions of %s, so it would send "+
				"their logs again, or skip lines if it starts at the end. Keep the old name.", successor, id))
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
