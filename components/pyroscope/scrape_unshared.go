package pyroscope

import (
	"github.com/divvy-collector/divvy/telemetry/duplicates"
)

var _ duplicates.Source = (*pyroscopeScrape)(nil)

// ListUnshared implements duplicates.Source.
func (s *pyroscopeScrape) ListUnshared() []duplicates.Target {
	if s.isClustered() {
		return nil
	}
	return s.pool.ListFingerprints()
}
