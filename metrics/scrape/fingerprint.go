package scrape

import (
	"net/url"

	"github.com/divvy-collector/divvy/telemetry/duplicates"
)

// ListFingerprints returns the scraped targets with their fingerprints. With onlyOwn, it omits those that
// other nodes can reach.
func (p *Pool) ListFingerprints(onlyOwn bool) (list []duplicates.Target) {
	l, active := p.takeSnapshot()
	defer l.unpin()

	for _, e := range l.entries {
		if onlyOwn && !e.isLocal {
			continue
		}

		if a, ok := active[e.key]; ok {
			list = append(list, duplicates.Target{
				Key:          uint64(e.key),
				IsLocal:      e.isLocal || l.set.isLocalURL(a.id.Shown),
				Fingerprints: a.loadFingerprints(),
			})
		}
	}
	return list
}

// isLocalURL reports whether a URL denotes this host or process.
func (s *settings) isLocalURL(rawURL string) bool {
	u, err := url.Parse(rawURL)
	isInProcess := err == nil && s.cfg.IsPrivate != nil && s.cfg.IsPrivate(u.Host)
	return isInProcess || duplicates.IsLoopback(rawURL)
}

// loadFingerprints returns the fingerprints of t. During a scrape it returns the previous result, so that
// a blocked sink cannot block the status.
func (t *target) loadFingerprints() []duplicates.Fingerprint {
	if t.mu.TryLock() {
		defer t.mu.Unlock()
		t.fingerprints.Store(new(t.cache.ListFingerprints()))
	}

	if last := t.fingerprints.Load(); last != nil {
		return *last
	}
	return nil
}
