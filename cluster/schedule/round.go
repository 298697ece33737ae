package schedule

import (
	"time"

	"github.com/divvy-collector/divvy/cluster/owner"
)

// A Round is the result of one wake-up of the clock.
type Round struct {
	Due   []Due
	Lost  []Lost
	Moves []Move

	// Missed counts this node's slots that no node serves, as far as it can determine: all but the
	// latest slot after a delay, the slots of a dead or suspended node that are too old to catch up,
	// and served slots that come again after a step of the clock.
	Missed int
}

func (r Round) isEmpty() bool {
	return len(r.Due) == 0 && len(r.Lost) == 0 && len(r.Moves) == 0 && r.Missed == 0
}

// Due is a slot that this node must serve now.
type Due struct {
	Key  owner.Key
	Slot time.Time // nominal; no monotonic reading
	Late time.Duration

	// From is the owner of the previous slot if the key has just moved here, and otherwise empty.
	// That node may have left or died.
	From string

	CaughtUp bool // it became ours after it had passed
}

// Lost is a slot of a key that this node no longer owns.
type Lost struct {
	Key   owner.Key
	Slot  time.Time
	Owner string // empty if the slot has no owner
	Slots int    // the number of consecutive lost slots, from 1 to MaxLost
}

// A Move announces that a target will move to another node, which should pass it to Align. That
// node may list the target with other labels, and so with another phase.
type Move struct {
	Key   owner.Key // the fetch key, plus the target's ordinal among the targets with that key
	Slot  time.Time // the first of the new owner
	Owner string
}

// MaxLost is the number of slots for which a lost key is reported. It lets the engine keep the
// key's cache for two intervals without a timer.
const MaxLost = 3
