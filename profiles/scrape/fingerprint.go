package scrape

import (
	"github.com/divvy-collector/divvy/internal/telemetry/fingerprint"
)

// ListFingerprints returns each target with the fingerprints of its first profile type that is sent.
func (p *Pool) ListFingerprints() (list []fingerprint.Target) {
	p.mu.Lock()
	defer p.mu.Unlock()

	for _, key := range p.order {
		t := p.targets[key]
		for _, s := range t.sources {
			if last := s.fingerprints.Load(); last != nil && len(*last) > 0 {
				list = append(list, fingerprint.Target{Key: uint64(key), IsLocal: fingerprint.IsLoopback(t.id.url), Fingerprints: *last})
				break
			}
		}
	}
	return list
}
