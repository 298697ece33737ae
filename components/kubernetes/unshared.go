package kubernetes

import (
	"github.com/divvy-collector/divvy/internal/telemetry/fingerprint"
)

var _ fingerprint.Source = (*operatorScraper)(nil)

// ListUnshared implements fingerprint.Source.
func (s *operatorScraper) ListUnshared() []fingerprint.Target {
	if s.isClustered() {
		return nil
	}
	return s.pools.ListFingerprints()
}
