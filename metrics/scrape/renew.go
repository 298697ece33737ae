package scrape

import (
	"time"
)

// resolveInterval is the interval at which the host name of a target is resolved again. In between,
// its connection is reused as long as scrapes succeed.
const resolveInterval = 5 * time.Minute

// Renew makes the next scrape of each target resolve its host name again.
func (p *Pool) Renew() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.scraper.renewed = time.Now()
}

// connCutoffLocked returns the time before which connections to t may have an outdated address, or
// zero if t is addressed by IP. Each target has its own phase, so that targets do not all reconnect
// at once. The caller must hold poolMu.
func (s *scraper) connCutoffLocked(t *target, now time.Time) time.Time {
	if !t.id.hasHostname {
		return time.Time{}
	}

	phase := time.Duration(uint64(t.id.key) % uint64(resolveInterval))
	since := now.Add(-phase).Truncate(resolveInterval).Add(phase)

	if s.renewed.After(since) {
		since = s.renewed
	}
	if failed := time.Unix(0, t.failed); failed.After(since) {
		since = failed
	}
	return since
}
