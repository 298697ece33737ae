package remote

import (
	"sync"

	"github.com/prometheus/prometheus/model/value"

	"github.com/divvy-collector/divvy/telemetry"
)

// A moveDetector distinguishes a target that moves to another node from one that ends, since only
// the latter causes churn. Both release all their series together with up, but the last batch of a
// target that ends has only staleness markers.
type moveDetector struct {
	stale sync.Map // the handles that ended a batch with a marker, until they are released
}

func (d *moveDetector) observeBatch(b *telemetry.Batch) {
	if n := len(b.Samples); n > 0 && value.IsStaleNaN(b.Samples[n-1].V) {
		d.stale.Store(b.Samples[n-1].Handle, nil)
	}
}

// detectMove must be called with each list of handles before it is released.
func (d *moveDetector) detectMove(st *state, handles []telemetry.Handle) bool {
	var hasUp, hasMarker bool
	for _, h := range handles {
		_, isStale := d.stale.LoadAndDelete(h)
		hasMarker = hasMarker || isStale

		g, n := st.findGeneration(h)
		if !hasUp && g != nil {
			hasUp = g.table.HasName(n, "up")
		}
	}
	return hasUp && !hasMarker
}
