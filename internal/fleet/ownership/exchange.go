package ownership

import (
	"bytes"
	"cmp"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/divvy-collector/divvy/fleet/handover"
	"github.com/divvy-collector/divvy/fleet/owner"
)

// Limits of the early messages, which are about items that this node has not discovered yet.
const (
	maxEarly    = 20_000
	maxEarlyAge = time.Minute
)

// An earlyKey selects the latest early message of one kind about an item.
type earlyKey struct {
	key  owner.Key
	kind handover.Kind
}

// Receive handles a message from a peer. It keeps an early message until its item is listed, and
// ignores a message with an invalid state.
func (t *Table[S]) Receive(m handover.Message) {
	var x *row[S]
	if at, ok := t.listings.byKey.Find(m.Key); ok {
		x = t.ensureRow(t.listings.all[at].ID)
	} else if id, err := strconv.ParseUint(m.Part, 16, 64); err == nil {
		x = t.ensureRow(id)
	}

	if x != nil {
		_, _ = t.driver.Receive(x, m)
		return
	}

	k := earlyKey{m.Key, m.Kind}
	if len(t.early) < maxEarly && !m.Slot.Before(t.early[k].Slot) {
		m.State = bytes.Clone(m.State)
		t.early[k] = m
	}
}

// replayEarly receives the early messages again, oldest first.
func (t *Table[S]) replayEarly() {
	messages := slices.SortedFunc(maps.Values(t.early), func(a, b handover.Message) int {
		return cmp.Or(a.Slot.Compare(b.Slot), cmp.Compare(a.Key, b.Key), cmp.Compare(b.Kind, a.Kind))
	})
	clear(t.early)

	for _, m := range messages {
		t.Receive(m)
	}
}

// Checkpoint records the state from which a successor resumes a running item if this node dies. It
// reports whether Next has changed.
func (t *Table[S]) Checkpoint(id uint64, state S) bool {
	x := t.rows[id]
	encoded, _ := t.driver.cfg.Encode(state)
	if x == nil || !x.isRunning || bytes.Equal(encoded, x.checkpoint) {
		return false
	}

	x.checkpoint = encoded
	x.isCopied = false

	before := t.copyAt
	t.copyAt = earliest(before, t.driver.now.Add(t.policy.CopyDelay))
	return !t.copyAt.Equal(before)
}

// sendCheckpoint sends the checkpoint of x to its successor, unless that node has it.
func (t *Table[S]) sendCheckpoint(x *row[S]) {
	if x.isCopied || x.checkpoint == nil || x.custody.Stage() != handover.Serving {
		return
	}

	d := t.driver
	successor, _ := d.view.HeirOf(x.Spot, d.now)
	if d.Reachable(successor.Name) == "" {
		return
	}

	x.isCopied = true
	d.cfg.Send(successor.Name, handover.Message{
		Kind:  handover.Copied,
		Key:   x.Spot.Key,
		Part:  x.part,
		Slot:  d.now,
		State: x.checkpoint,
	})
}
