package scrapecache

import (
	"time"

	"github.com/divvy-collector/divvy/telemetry"
)

// MaxAhead is how far in the future a timestamp may be. A scrape drops later samples.
const MaxAhead = 10 * time.Minute

// A timestampChecker detects samples that are out of order or too far in the future.
type timestampChecker struct {
	maxT   int64                      // latest acceptable timestamp, Unix ms
	latest map[telemetry.Handle]int64 // explicit timestamps accepted in this pass
}

func newTimestampChecker() timestampChecker {
	return timestampChecker{latest: map[telemetry.Handle]int64{}}
}

// setClock sets the current time, in Unix ms.
func (c *timestampChecker) setClock(wall int64) { c.maxT = wall + MaxAhead.Milliseconds() }

func (c *timestampChecker) isTooFarAhead(t int64) bool { return t > c.maxT }

func (c *timestampChecker) discardPass() { clear(c.latest) }

// tryAdvance records the explicit timestamp t for the series of e. It returns false if t is not
// later than the previous sample.
func (c *timestampChecker) tryAdvance(m *Cache, e *entry, t int64) bool {
	last, known := c.latest[e.handle]
	if !known {
		last, known = m.timestamps[e.handle]
	}
	if !known && e.flags&tracked != 0 {
		// The last sample of a tracked series has the time of the last scrape.
		last = m.lastT
		known = true
	}

	if known && t <= last {
		return false
	}
	c.latest[e.handle] = t
	return true
}
