package remotewrite

import (
	"sync"

	"github.com/prometheus/prometheus/model/value"

	"github.com/divvy-collector/divvy/telemetry"
)

// A moveDetector distinguishes a target that moves to another node from series that end, since only
// the latter cause churn. Only a target that moves releases the last series of its latest scrape
// without a staleness marker.
type moveDetector struct {
	mu      sync.Mutex
	lastOf  map[uint64]telemetry.Handle // by the key of a target
	targets map[telemetry.Handle]uint64 // the inverse
}

func (d *moveDetector) observeBatch(b *telemetry.Batch) {
	if b.Source == telemetry.FromOther || len(b.Samples) == 0 {
		return
	}

	last := b.Samples[len(b.Samples)-1]
	hasEnded := value.IsStaleNaN(last.V)

	d.mu.Lock()
	defer d.mu.Unlock()

	previous, isKnown := d.lastOf[b.Key]
	if isKnown && previous == last.Handle && !hasEnded {
		return
	}

	if d.lastOf == nil {
		d.lastOf = map[uint64]telemetry.Handle{}
		d.targets = map[telemetry.Handle]uint64{}
	}

	if isKnown {
		delete(d.targets, previous)
	}
	delete(d.lastOf, b.Key)
	if !hasEnded {
		d.lastOf[b.Key] = last.Handle
		d.targets[last.Handle] = b.Key
	}
}

// detectMove must be called with each list of handles before it is released.
func (d *moveDetector) detectMove(st *state, handles []telemetry.Handle) bool {
	// A scrape that has resolved a series again releases only its earlier hold.
	hasMoved := false
	for _, h := range d.selectLast(handles) {
		if g, n := st.findGeneration(h); g == nil || !g.table.IsShared(n) {
			d.forgetHandle(h)
			hasMoved = true
		}
	}
	return hasMoved
}

// selectLast returns the handles that end the latest scrape of a target.
func (d *moveDetector) selectLast(handles []telemetry.Handle) (last []telemetry.Handle) {
	d.mu.Lock()
	defer d.mu.Unlock()

	for _, h := range handles {
		if _, ok := d.targets[h]; ok {
			last = append(last, h)
		}
	}
	return last
}

func (d *moveDetector) forgetHandle(h telemetry.Handle) {
	d.mu.Lock()
	defer d.mu.Unlock()

	if key, ok := d.targets[h]; ok {
		delete(d.targets, h)
		delete(d.lastOf, key)
	}
}
