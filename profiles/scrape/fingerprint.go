package scrape

import (
	"github.com/divvy-collector/divvy/telemetry/duplicates"
)

// ListFingerprints returns each target with the fingerprints of its first profile type that is sent.
func (p *Pool) ListFingerprints() (list []duplicates.Target) {
	p.mu.Lock()
	defer p.mu.Unlock()

	for _, key := range p.order {
		t := p.targets[key]
		for _, s := range t.sources {
			if last := s.fingerprints.Load(); last != nil && len(*last) > 0 {
				list = append(list, duplicates.Target{Key: uint64(key), IsLocal: duplicates.IsLoopback(t.id.url), Fingerprints: *last})
				break
			}
		}
	}
	return list
}
