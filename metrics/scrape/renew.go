package scrape

import (
	"time"
)

// resolveInterval is how often the name of a target is resolved anew. In between its
// connection is kept, for as long as scrapes succeed.
const resolveInterval = 5 * time.Minute

// Renew has the names of all targets resolved at their next scrapes.
func (p *Pool) Renew() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.renewed = time.Now()
}

// connCutoffLocked returns the time from which on connections to t know where its name
// leads; zero: all do. Each target has its own instants, so that they do not all
// connect at one time. It needs mu.
func (p *Pool) connCutoffLocked(t *target, now time.Time) time.Time {
	if !t.id.hasHostname {
		return time.Time{}
	}
	phase := time.Duration(uint64(t.id.key) % uint64(resolveInterval))
	since := now.Add(-phase).Truncate(resolveInterval).Add(phase)
	if p.renewed.After(since) {
		since = p.renewed
	}
	if failed := time.Unix(0, t.failed); failed.After(since) {
		since = failed
	}
	return since
}
