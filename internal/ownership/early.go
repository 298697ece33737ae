package ownership

import (
	"bytes"
	"cmp"
	"slices"
	"strconv"
	"time"

	"github.com/divvy-collector/divvy/fleet/handover"
	"github.com/divvy-collector/divvy/fleet/owner"
)

// Limits of the messages about items that are not listed yet. Further messages are dropped.
const (
	maxEarly    = 20_000
	maxEarlyAge = time.Minute
)

// An earlyKey selects the latest message of one kind about an item.
type earlyKey struct {
	key  owner.Key
	kind handover.Kind
}

type earlyMessage struct {
	handover.Word
	expires time.Time // zero until the next Turn
}

// Receive handles a message from a peer. A message about an unknown item is kept for some time,
// because each node discovers items by itself. A message with an invalid state is ignored.
func (t *Table[S]) Receive(m handover.Word) {
	k := earlyKey{m.Key, m.Kind}
	old, isKnown := t.early[k]
	switch x := t.findRow(m); {
	case x != nil:
		_, _ = t.driver.Receive(x, m)
	case isKnown && !m.Slot.Before(old.Slot), !isKnown && len(t.early) < maxEarly:
		m.State = bytes.Clone(m.State)
		t.early[k] = earlyMessage{Word: m}
	}
}

// findRow returns the row that a message is about, or nil.
func (t *Table[S]) findRow(m handover.Word) *row[S] {
	if id, err := strconv.ParseUint(m.Part, 16, 64); err == nil && t.byKey[m.Key] == nil {
		return t.rows[id]
	}
	return t.byKey[m.Key]
}

// replayEarly handles the early messages whose items are listed now, oldest first.
func (t *Table[S]) replayEarly() {
	var due []handover.Word
	for k, m := range t.early {
		if t.findRow(m.Word) != nil {
			due = append(due, m.Word)
			delete(t.early, k)
		}
	}
	slices.SortFunc(due, func(a, b handover.Word) int {
		return cmp.Or(a.Slot.Compare(b.Slot), cmp.Compare(a.Key, b.Key), cmp.Compare(b.Kind, a.Kind))
	})
	for _, m := range due {
		t.Receive(m)
	}
}

func (t *Table[S]) expireEarly() {
	now := t.driver.now
	for k, m := range t.early {
		if m.expires.IsZero() {
			t.early[k] = earlyMessage{m.Word, now.Add(maxEarlyAge)}
		} else if now.After(m.expires) {
			delete(t.early, k)
		}
	}
}
