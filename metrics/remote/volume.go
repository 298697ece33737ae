package remote

import (
	"github.com/divvy-collector/divvy/internal/telemetry/volume"
	"github.com/divvy-collector/divvy/telemetry"
)

// TakeSnapshots returns the active series.
func (w *Writer) TakeSnapshots() []volume.Snapshot {
	st := w.state.Load()
	list := []volume.Snapshot{st.current.table.TakeSnapshot()}
	for _, g := range st.older {
		list = append(list, g.table.TakeSnapshot())
	}
	return list
}

// AddVolume adds the active series and their changes to b.
func (w *Writer) AddVolume(b *volume.Builder) {
	for _, s := range w.TakeSnapshots() {
		b.AddSeries(s)
	}
	b.AddChurn(&w.churn)
}

// excludeExistingLocked removes the series of b from the growth if they existed before this node
// first sent them. The caller must hold the read locks of the tables.
func (w *Writer) excludeExistingLocked(st *state, b *telemetry.Batch) {
	var existed func(volume.Origin) bool
	switch {
	case b.Source == telemetry.FromFirstScrape:
		existed = func(volume.Origin) bool { return true }
	case b.Source == telemetry.FromOther && w.baseline.IsOpen():
		existed = w.baseline.Admit
	default:
		return
	}

	exclude := func(h telemetry.Handle) {
		if g, n := st.findGeneration(h); g != nil {
			g.table.ExcludeFromGrowthLocked(n, existed)
		}
	}
	for _, s := range b.Samples {
		exclude(s.Handle)
	}
	for _, s := range b.Histograms {
		exclude(s.Handle)
	}
}
