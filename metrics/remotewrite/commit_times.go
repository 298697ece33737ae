package remotewrite

import (
	"sync"
	"time"
)

// commitTimes holds the times of recent commits, to determine when a sample reached the queue. It
// is safe for concurrent use.
type commitTimes struct {
	mu   sync.Mutex
	ring [64]struct{ begin, end time.Time }
	last int // index of the latest commit
}

// add records a commit. Commits in quick succession are skipped, so that the ring covers
// several seconds.
func (c *commitTimes) add(begin, end time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()

	if begin.Sub(c.ring[c.last].begin) >= commitAfter/2 {
		c.last = (c.last + 1) % len(c.ring)
		c.ring[c.last].begin = begin
		c.ring[c.last].end = end
	}
}

// findWriteTime returns a time by which all samples appended up to the given time were in the
// queue. The caller has just committed them, so the result is at most the current time.
func (c *commitTimes) findWriteTime(appended time.Time) time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()

	written := time.Now()
	for _, commit := range c.ring {
		if commit.begin.After(appended) && commit.end.Before(written) {
			written = commit.end
		}
	}
	return written
}
