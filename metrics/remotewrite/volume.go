package remotewrite

import (
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/volume"
)

// TakeSnapshots returns the active series.
func (w *Writer) TakeSnapshots() []volume.Snapshot {
	st := w.state.Load()
	list := []volume.Snapshot{st.current.table.TakeSnapshot()}
	for _, g := range st.older {
		list = append(list, g.table.TakeSnapshot())
	}

	for i := range list {
		list[i].Gauges = w.gauges.List()
	}
	return list
}

// TakeEndpointSnapshot returns the series that the current rules of the nth endpoint keep, with their tenants.
func (w *Writer) TakeEndpointSnapshot(n int) (_ volume.Snapshot, exists bool) {
	st := w.state.Load()
	if n >= len(st.endpoints) {
		return volume.Snapshot{}, false
	}
	return st.current.table.TakeVariantSnapshot(st.current.endpointVariant[st.endpoints[n]]), true
}

// AddVolume adds the active series and their changes to b.
func (w *Writer) AddVolume(b *volume.Builder) {
	for _, s := range w.TakeSnapshots() {
		b.AddSeries(s)
	}
	b.AddChurn(&w.churn)
}

// countGrowthLocked counts the series that have their first sample in b, unless they existed before
// this node sent them. The caller must hold the read locks of the tables.
func (w *Writer) countGrowthLocked(st *state, b *telemetry.Batch) {
	isInBaseline := b.Source == telemetry.FromOther && w.baseline.IsOpen()
	if len(st.older) == 0 && !st.current.table.HasUnsent() {
		return
	}

	existed := func(o volume.Origin) bool {
		return b.Source == telemetry.FromFirstScrape || (isInBaseline && w.baseline.Admit(o))
	}
	markSent := func(h telemetry.Handle) {
		if g, n := st.findGeneration(h); g != nil {
			g.table.MarkSentLocked(n, existed)
		}
	}

	for _, s := range b.Samples {
		markSent(s.Handle)
	}
	for _, s := range b.Histograms {
		markSent(s.Handle)
	}
}
