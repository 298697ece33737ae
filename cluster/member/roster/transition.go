package roster

import "time"

// A transitionCounter counts the announced changes of all nodes that have taken effect.
type transitionCounter struct {
	total   int
	counted validity // of total
}

// countTransitions counts the effective times that have passed since lastTick.
func (c *transitionCounter) countTransitions(t *table, lastTick, now time.Time) {
	if c.counted.isValid(t.changes, now) {
		return
	}

	c.counted = validity{changes: t.changes}
	visit := func(effective time.Time) {
		switch {
		case effective.After(now):
			c.counted.until = minNonZeroTime(c.counted.until, effective)
		case !lastTick.IsZero() && effective.After(lastTick):
			c.total++
		}
	}

	visit(t.self.From)
	visit(t.self.Until)
	visit(t.self.AsideAt())
	for _, p := range t.peers {
		if !p.Down {
			visit(p.From)
			visit(p.Until)
			visit(p.AsideAt())
		}
	}
}
