package prometheus

import (
	"github.com/divvy-collector/divvy/internal/telemetry/fingerprint"
)

var _ fingerprint.Source = (*prometheusScrape)(nil)

// ListUnshared implements fingerprint.Source.
func (s *prometheusScrape) ListUnshared() []fingerprint.Target {
	s.mu.Lock()
	clustered := s.clustered
	s.mu.Unlock()

	return s.pool.ListFingerprints(clustered)
}
