package remote

import (
	"github.com/divvy-collector/divvy/internal/deliver/writer"
	"github.com/divvy-collector/divvy/internal/telemetry/fingerprint"
	"github.com/divvy-collector/divvy/telemetry"
)

// ListFingerprints implements fingerprint.Writer.
func (w *Writer) ListFingerprints(h telemetry.Handle) (list []fingerprint.Fingerprint) {
	st := w.state.Load()
	st.rlock()
	defer st.runlock()

	for _, e := range st.endpoints {
		if series, isSent := st.hashSeriesLocked(e, h); isSent {
			c := e.config.Load()
			receiver := fingerprint.NewReceiver(c.URL, c.Headers, writer.FindUsername(c.HTTP))
			list = append(list, fingerprint.Fingerprint{Receiver: receiver, Series: series})
		}
	}
	return list
}
