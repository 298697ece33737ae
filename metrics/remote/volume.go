package remote

import (
	"github.com/divvy-collector/divvy/internal/telemetry/volume"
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
