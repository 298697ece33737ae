package prometheus

import (
	"github.com/divvy-collector/divvy/telemetry/duplicates"
)

var _ duplicates.Source = (*prometheusScrape)(nil)

// ListUnshared implements duplicates.Source.
func (s *prometheusScrape) ListUnshared() []duplicates.Target {
	s.mu.Lock()
	clustered := s.clustered
	s.mu.Unlock()

	return s.pool.ListFingerprints(clustered)
}
