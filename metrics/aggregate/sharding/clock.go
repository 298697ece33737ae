package sharding

import "time"

// A clock has the time of the latest event, and the schedule of the writes.
type clock struct {
	now             int64
	interval, delay int64
	wakeAt          int64 // when Advance is due
}

// SetTiming sets the time between two writes, and how long a write waits for samples.
func (c *clock) SetTiming(interval, delay time.Duration) {
	c.interval = interval.Milliseconds()
	c.delay = delay.Milliseconds()
	c.wakeNow()
}

func (c *clock) wake(at int64) { c.wakeAt = min(c.wakeAt, at) }

func (c *clock) wakeNow() { c.wakeAt = 0 }

// findNextWrite returns the first multiple of the interval after t.
func (c *clock) findNextWrite(t int64) int64 { return (t/c.interval + 1) * c.interval }

// findWriteAfterGap returns the first write that has a sample of every input from after t. After an
// earlier one, the increases of the whole gap would follow within one interval, as a spike.
func (c *clock) findWriteAfterGap(t int64) int64 {
	return c.findNextWrite(t + c.interval + c.delay - 1)
}

// findCut returns the time of the latest sample that counts in a write. It is just before the delay, which
// may be the slot of a target. A scrape that is slightly late would otherwise move to the next write.
func (c *clock) findCut(write int64) int64 { return write - c.delay - 1 }

// isOverdue reports whether it is too late for the write at the given time.
func (c *clock) isOverdue(write int64) bool { return c.now > write+max(c.interval, gracePeriod) }
