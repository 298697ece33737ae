package handover

import "time"

// Remove records that the item is no longer on this node's list. It is idempotent. Unless the item
// returns, it ends two slots later, or when the new owner responds.
func (c *Custody[S]) Remove(now time.Time) {
	if c.removedAt == 0 {
		c.removedAt = now.UnixNano()
	}
}

// Return records that the item is on this node's list.
func (c *Custody[S]) Return() {
	c.removedAt = 0
	c.endSlot = 0
}

// Gone returns when the item was removed from this node's list, or zero if it is listed.
func (c *Custody[S]) Gone() time.Time {
	if c.removedAt == 0 {
		return time.Time{}
	}
	return time.Unix(0, c.removedAt)
}

// Answered handles the result of the new owner's first slot.
func (c *Custody[S]) Answered(slot time.Time, kind Kind) Step[S] {
	// A response about a slot before this node's last one is out of date, and would end live series.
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
		return Step[S]{} // the item may move back
	}

	c.endTerm(Away)
	return s
}

// Close handles the shutdown of this node. A removed item whose End is pending ends now. An item
// that another node has served since is left to that node.
func (c *Custody[S]) Close(now time.Time) Step[S] {
	isLeftToPeer := c.endSlot == 0 && !c.Ours()
	if c.removedAt == 0 || c.stage == Away || isLeftToPeer {
		return Step[S]{}
	}

	if c.endSlot == 0 {
		c.endSlot = now.UnixNano()
	}
	return c.advanceRemoval(now)
}

// advanceRemoval handles a slot after the item's removal. At the second such slot the item ends,
// with the time of the first.
func (c *Custody[S]) advanceRemoval(slot time.Time) Step[S] {
	// The item gets one more slot to return, so that a brief absence from discovery ends no series.
	if c.endSlot == 0 {
		c.endSlot = slot.UnixNano()
		return Step[S]{}
	}

	c.endTerm(Away)
	return Step[S]{Do: End, At: time.Unix(0, c.endSlot)}
}
