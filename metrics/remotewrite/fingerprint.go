package remotewrite

import (
	"github.com/divvy-collector/divvy/deliver/writer"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/duplicates"
)

// ListFingerprints implements duplicates.Writer.
func (w *Writer) ListFingerprints(h telemetry.Handle) (list []duplicates.Fingerprint) {
	st := w.state.Load()
	st.rlock()
	defer st.runlock()

	for _, e := range st.endpoints {
		if series, isSent := st.hashSeriesLocked(e, h); isSent {
			c := e.config.Load()
			receiver := duplicates.NewReceiver(c.URL, c.Headers, writer.FindUsername(c.HTTP))
			list = append(list, duplicates.Fingerprint{Receiver: receiver, Series: series})
		}
	}
	return list
}
