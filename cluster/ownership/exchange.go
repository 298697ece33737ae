package ownership

import (
	"bytes"
	"cmp"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/divvy-collector/divvy/cluster/handover"
	"github.com/divvy-collector/divvy/cluster/owner"
)

// Limits of the early messages, which are about items that this node has not discovered yet. Such an item may
// never appear here, so its message must not stay in memory for good.
const (
	maxEarly    = 20_000
	maxEarlyAge = time.Minute
)

// An earlyKey selects the latest early message of one kind about an item.
type earlyKey struct {
	key  owner.Key
	kind handover.Kind
}

// An earlyMessage waits for its item to be listed.
type earlyMessage struct {
	handover.Message
	keptSince time.Time // zero until the next Turn; Slot may be much older
}

// Receive handles a message from a peer. It keeps an early message until its item is listed, and
// ignores a message with an invalid state.
func (t *Table[S]) Receive(m handover.Message) {
	t.storeReceived(m)

	if !t.tryReceive(m) {
		// The state may refer to the buffer of the whole payload.
		m.State = bytes.Clone(m.State)
		t.keepEarly(earlyMessage{Message: m})
	}
}

// storeReceived passes the state in a message to Store, even if its item is not listed.
func (t *Table[S]) storeReceived(m handover.Message) {
	hasState := m.Kind == handover.Given || m.Kind == handover.Copied
	if t.Store == nil || !hasState {
		return
	}

	id, err := strconv.ParseUint(m.Part, 16, 64)
	if err != nil {
		id = uint64(m.Key)
	}
	if state, err := t.driver.cfg.Decode(m); err == nil {
		t.Store(id, state, m.Slot)
	}
}

// tryReceive handles a message, or returns false if its item is unknown.
func (t *Table[S]) tryReceive(m handover.Message) bool {
	var x *row[S]
	if at, ok := t.listings.byKey.Find(m.Key); ok {
		x = t.ensureRow(t.listings.all[at].ID)
	} else if id, err := strconv.ParseUint(m.Part, 16, 64); err == nil {
		// The sender may have other labels for the item, and thus another key. The ID is the same.
		x = t.ensureRow(id)
	}

	if x == nil {
		return false
	}

	if t.isPaused() {
		t.receiveInPause(x, m)
	} else {
		_, _ = t.driver.Receive(x, m)
	}
	return true
}

// keepEarly stores m, unless a later message is stored or there is no room.
func (t *Table[S]) keepEarly(m earlyMessage) {
	k := earlyKey{m.Key, m.Kind}
	old, replaces := t.early[k]
	hasRoom := replaces || len(t.early) < maxEarly
	if hasRoom && !m.Slot.Before(old.Slot) {
		t.early[k] = m
	}
}

// expireEarly deletes old early messages. None ages in a pause, when it may be the only copy of a
// state.
func (t *Table[S]) expireEarly(now time.Time) {
	for k, m := range t.early {
		if m.keptSince.IsZero() || t.isPaused() {
			m.keptSince = now
			t.early[k] = m
		} else if now.Sub(m.keptSince).Abs() > maxEarlyAge {
			delete(t.early, k)
		}
	}
}

// sortEarly returns the early messages, oldest first.
func (t *Table[S]) sortEarly() []earlyMessage {
	return slices.SortedFunc(maps.Values(t.early), func(a, b earlyMessage) int {
		return cmp.Or(a.Slot.Compare(b.Slot), cmp.Compare(a.Key, b.Key), cmp.Compare(b.Kind, a.Kind))
	})
}

// replayEarly receives the early messages whose items are now listed.
func (t *Table[S]) replayEarly() {
	for _, m := range t.sortEarly() {
		if t.tryReceive(m.Message) {
			delete(t.early, earlyKey{m.Key, m.Kind})
		}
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

// sendLastState sends the state of a stopped item to all peers if none is going to own it. The whole cluster
// is then stopping, and any node may be the first to return.
func (t *Table[S]) sendLastState(x *row[S], state S) {
	d := t.driver
	if successor, _ := d.findSuccessor(x.toItem(), d.now); successor == "" {
		t.sendToPeers(t.listMembers(), d.buildMessage(x.toItem(), handover.Copied, d.now, state))
	}
}

// sendCheckpoint sends the checkpoint of x to its successor and backups, unless they have it.
func (t *Table[S]) sendCheckpoint(x *row[S]) {
	if x.isCopied || x.checkpoint == nil || x.custody.Stage() != handover.Serving {
		return
	}

	d := t.driver
	successor, _ := d.view.SuccessorOf(x.Locator, d.now)
	if d.Reachable(successor.Name) == "" {
		return
	}

	x.isCopied = true
	x.copiedAt = d.now

	m := handover.Message{
		Kind:  handover.Copied,
		Key:   x.Locator.Key,
		Part:  x.part,
		Slot:  d.now,
		State: x.checkpoint,
	}
	d.cfg.Send(successor.Name, m)
	t.sendToPeers(t.chooseBackups(x, successor.Name), m)
}
