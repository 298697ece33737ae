package walk

import (
	"github.com/divvy-collector/divvy/internal/telemetry/fingerprint"
	"github.com/divvy-collector/divvy/telemetry"
)

// ListFingerprints returns the fingerprints of the first series that is not dropped. That is usually up.
func (m *Memory) ListFingerprints() []fingerprint.Fingerprint {
	for _, h := range m.reports.handles {
		if h != telemetry.Dropped {
			return fingerprint.Trace(m.sink, h)
		}
	}

	for _, e := range m.entries {
		if e.flags&meta == 0 && e.handle != telemetry.Dropped && e.isIntact() {
			return fingerprint.Trace(m.sink, e.handle)
		}
	}
	return nil
}
