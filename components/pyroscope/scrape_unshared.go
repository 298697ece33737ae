package pyroscope

import (
	"github.com/divvy-collector/divvy/internal/telemetry/fingerprint"
)

var _ fingerprint.Source = (*pyroscopeScrape)(nil)

// ListUnshared implements fingerprint.Source.
func (s *pyroscopeScrape) ListUnshared() []fingerprint.Target {
	if s.isClustered() {
		return nil
	}
	return s.pool.ListFingerprints()
}
