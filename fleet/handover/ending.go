package handover

import "time"

// Remove says that the thing is not on this node's list any more. It may be said
// again. Unless it returns, it ends two slots later, or with the new owner.
func (c *Custody[S]) Remove(now time.Time) {
	if c.removedAt == 0 {
		c.removedAt = now.UnixNano()
	}
}

// Return says that the thing is on this node's list.
func (c *Custody[S]) Return() { c.removedAt, c.endSlot = 0, 0 }

// Gone returns since when the thing is not on this node's list; zero: it is.
func (c *Custody[S]) Gone() time.Time {
	if c.removedAt == 0 {
		return time.Time{}
	}
	return time.Unix(0, c.removedAt)
}

// Answered takes the new owner's answer about its first slot.
func (c *Custody[S]) Answered(slot time.Time, kind Kind) Step[S] {
	if c.stage == Away || slot.UnixNano() <= c.lastServed {
		return Step[S]{}
	}
	s := Step[S]{At: slot}
	switch {
	case kind == Failed:
		s.Do = Mark
	case kind == Vanished:
		s.Do = End
	case c.removedAt != 0:
		s.Do = Forget
	default:
		return Step[S]{} // it may come back
	}
	c.endTerm(Away)
	return s
}

// Close says that this node ends. What has ended and would be said in time is said
// now; what another node has served since is left to that one.
func (c *Custody[S]) Close(now time.Time) Step[S] {
	if c.removedAt == 0 || c.stage == Away || c.endSlot == 0 && !c.Ours() {
		return Step[S]{}
	}
	if c.endSlot == 0 {
		c.endSlot = now.UnixNano()
	}
	return c.advanceRemoval(now)
}

// advanceRemoval counts the slots since the thing is gone. With the second one it has ended,
// at the time of the first.
func (c *Custody[S]) advanceRemoval(slot time.Time) Step[S] {
	if c.endSlot == 0 {
		c.endSlot = slot.UnixNano()
		return Step[S]{}
	}
	c.endTerm(Away)
	return Step[S]{Do: End, At: time.Unix(0, c.endSlot)}
}
