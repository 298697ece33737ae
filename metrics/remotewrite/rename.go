package remotewrite

import (
	"errors"

	"github.com/divvy-collector/divvy/metrics/remotewrite/wire"
	"github.com/divvy-collector/divvy/telemetry"
)

// EndSeries implements telemetry.RenameEnder. A series has another handle in each generation, and new rules may change
// its labels at only some endpoints.
func (w *Writer) EndSeries(markers *telemetry.Batch, current map[telemetry.Handle]bool) error {
	st := w.state.Load()
	st.rlock()
	defer st.runlock()

	var errs []error
	for _, e := range st.endpoints {
		isWritten := make(map[uint64]bool, len(current))
		for h := range current {
			if hash, ok := st.hashSeriesLocked(e, h); ok {
				isWritten[hash] = true
			}
		}

		ended := *markers
		ended.Samples = nil
		for _, marker := range markers.Samples {
			if hash, ok := st.hashSeriesLocked(e, marker.Handle); ok && !isWritten[hash] {
				ended.Samples = append(ended.Samples, marker)
			}
		}

		if len(ended.Samples) > 0 {
			errs = append(errs, e.appendBatch(st, &ended))
		}
	}
	return errors.Join(errs...)
}

// hashSeriesLocked returns the hash of the labels and the tenant that a series has at e, or false if it is not
// sent there. The caller must have called rlock.
func (st *state) hashSeriesLocked(e *endpoint, h telemetry.Handle) (uint64, bool) {
	g, n := st.findGeneration(h)
	if g == nil {
		return 0, false
	}

	variant, isKnown := g.endpointVariant[e]
	line, isSent := g.table.LineLocked(n, variant)
	if !isKnown || !isSent {
		return 0, false
	}

	tenant := g.table.NameTenantLocked(g.table.FindTenantLocked(n, variant))
	return wire.HashLabels(line.LabelsLocked()) ^ hashTenant(string(tenant)), true
}
