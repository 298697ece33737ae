package kubernetes

import (
	"github.com/divvy-collector/divvy/telemetry/duplicates"
)

var _ duplicates.Source = (*operatorScraper)(nil)

// ListUnshared implements duplicates.Source.
func (s *operatorScraper) ListUnshared() []duplicates.Target {
	if s.isClustered() {
		return nil
	}
	return s.pools.ListFingerprints()
}
