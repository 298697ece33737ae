package scrapecache

import (
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/duplicates"
)

// ListFingerprints returns the fingerprints of the first series that is not dropped. That is usually up.
func (m *Cache) ListFingerprints() []duplicates.Fingerprint {
	for _, h := range m.reports.handles {
		if h != telemetry.Dropped {
			return duplicates.Trace(m.sink, h)
		}
	}

	for _, e := range m.entries {
		if e.flags&meta == 0 && e.handle != telemetry.Dropped && e.isIntact() {
			return duplicates.Trace(m.sink, e.handle)
		}
	}
	return nil
}
