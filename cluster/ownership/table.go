package ownership

import (
	"slices"
	"time"

	"github.com/divvy-collector/divvy/cluster/handover"
	"github.com/divvy-collector/divvy/cluster/owner"
)

// discoveryLag is how long after a move a new entry may be listed and still wait for a former owner. With a
// shorter lag, an item that is discovered late starts without its state. With a longer one, more new items
// wait for a state that does not exist.
const discoveryLag = 3 * time.Second

// A Policy has the settings in which the engines of a Table differ.
type Policy struct {
	Timeout   time.Duration // of the wait for a former owner; it replaces Config.Timeout
	Grace     time.Duration // for which an item keeps running after its removal from the list
	CopyDelay time.Duration // for which checkpoints are collected before they are sent
}

// LogPolicy returns the policy of container logs. A former owner may wait for stages that hold
// lines, and a deleted pod writes its last lines within the grace period.
func LogPolicy() Policy { return Policy{Timeout: 15 * time.Second, Grace: 5 * time.Second} }

// LogCheckpointInterval is the time between two checkpoints of a container log.
// A crash repeats the lines since the last one.
const LogCheckpointInterval = 3 * time.Second

// An Entry lists an item in a Table.
type Entry struct {
	// ID identifies the item even if its labels, and so Locator.Key, change or differ between nodes.
	// Messages have it as their Part, unless it equals Locator.Key.
	ID      uint64
	Locator owner.Locator
}

// An Action starts or stops the work on an item. The engine calls Stopped once for each start.
type Action[S any] struct {
	ID        uint64
	IsStop    bool
	Since     time.Time // of the move; zero: unknown
	State     S         // of a start: the state to continue from
	Successor string    // of a stop: the new owner; "": none is reachable
}

// A Table decides when this node works on items that are owned continuously. Work may be repeated
// after a crash or a lost message, but is not skipped.
type Table[S any] struct {
	// Load returns the state of a new item that this node has stored, and its time. It may be nil.
	Load func(id uint64) (state S, at time.Time, ok bool)

	// Store gets the states that this node receives, or keeps in a pause, for Load in a later process. They may
	// come in any order. It may be nil.
	Store func(id uint64, state S, at time.Time)

	policy    Policy
	driver    *Driver[*row[S], S]
	listings  listingIndex
	spare     listingIndex       // the previous ones, whose memory the next Set reuses
	added     []uint64           // entries without a row that the next Turn examines
	rows      map[uint64]*row[S] // of the items that this node has owned, or has got messages about
	dropAt    time.Time          // the first end of a grace period; zero: there is none
	firstTurn time.Time          // zero: there has been none
	scanAt    time.Time          // no entry moves to this node before it; zero: unknown
	isChanged bool               // Set was called after the last Turn
	copyAt    time.Time          // when checkpoints are sent; zero: the successors have all of them
	early     map[earlyKey]earlyMessage
	actions   []Action[S]

	lacksQuorum bool      // at the last Turn, or at an effective time after Close
	resumeAt    time.Time // the end of a pause whose quorum has returned; zero: there is none
}

// NewTable returns a Table without entries. Items have a state, so cfg needs Encode and Decode.
func NewTable[S any](cfg Config[S], policy Policy) *Table[S] {
	t := &Table[S]{policy: policy, rows: map[uint64]*row[S]{}, early: map[earlyKey]earlyMessage{}}
	cfg.Timeout = policy.Timeout
	t.driver = NewDriver(cfg, (*row[S]).toItem, t.applyStep)
	return t
}

// Turn does the work that is due. isNewView must be true if view differs from the View of the
// previous Turn.
func (t *Table[S]) Turn(now time.Time, view owner.View, isNewView bool) {
	d := t.driver
	effectiveTimes := view.EffectiveTimes(d.now, now)

	// After a step back of the clock, earlier owners apply again, although no effective time has passed.
	mayMove := isNewView || len(effectiveTimes) > 0 || now.Before(d.now)
	if isNewView || t.isChanged || now.Before(d.now) {
		t.scanAt = time.Time{}
	}

	d.Observe(now, view)
	t.firstTurn = earliest(t.firstTurn, now)

	hasResumed := t.updatePause()
	mayMove = mayMove || hasResumed
	if t.isPaused() && (mayMove || t.isChanged) {
		t.shareStates(mayMove)
	}

	if mayMove || t.isChanged {
		// This must come first: addOwnedRows clears the list of added entries.
		t.releaseUnstartedItems(now)
		t.addOwnedRows(now, mayMove)
		for _, x := range t.sortRows() {
			t.updateOwner(x, effectiveTimes)
			x.isCopied = x.isCopied && !mayMove // the successor may be another process
		}
		t.isChanged = false
		t.copyAt = earliest(t.copyAt, now.Add(t.policy.CopyDelay))
	}

	d.Advance()
	if isDue(t.dropAt, now) {
		t.dropRemoved(now)
	}

	if isDue(t.copyAt, now) {
		t.copyAt = time.Time{}
		for _, x := range t.sortRows() {
			t.sendCheckpoint(x)
		}
	}

	t.expireEarly(now)
}

func isDue(at, now time.Time) bool { return !at.IsZero() && !now.Before(at) }

// releaseUnstartedItems hands over the new items that would have been this node's until a recent
// move. Their owner cannot know that they are new, and would wait for this node until the timeout.
func (t *Table[S]) releaseUnstartedItems(now time.Time) {
	// The owner may have listed an item up to discoveryLag before this node. An earlier process may
	// have run the items that moved before the first Turn.
	recent := latest(now.Add(-2*discoveryLag), t.firstTurn)
	if len(t.added) == 0 || t.isPaused() || len(t.driver.view.EffectiveTimes(recent, now)) == 0 {
		return
	}

	datesOf := t.driver.view.EffectiveTimesByLocator(recent, now)
	for _, id := range t.added {
		l := t.listings.find(id)
		isNew := l != nil && l.since == 0 && t.rows[id] == nil
		if isNew && t.wasOwnerBefore(l.Locator, datesOf(l.Locator)) {
			t.releaseUnstartedItem(l, recent)
		}
	}
}

// wasOwnerBefore reports whether a process with this node's name owned an item just before one of
// effectiveTimes. It is much cheaper than View.LastChangeOf, which sorts the times of all members.
func (t *Table[S]) wasOwnerBefore(locator owner.Locator, effectiveTimes []time.Time) bool {
	return slices.ContainsFunc(effectiveTimes, func(at time.Time) bool {
		m, _ := t.driver.view.OwnerOf(locator, at.Add(-1))
		return m.Name == t.driver.cfg.Self
	})
}

// releaseUnstartedItem sends the initial state of l to its owner if it has moved there from this
// node after recent.
func (t *Table[S]) releaseUnstartedItem(l *listing, recent time.Time) {
	d := t.driver
	successor, isSelf := d.findOwner(Item[S]{Locator: l.Locator}, d.now)
	moved, former := d.view.LastChangeOf(l.Locator, d.now)
	if isSelf || former.Name != d.cfg.Self || !moved.After(recent) {
		return
	}

	// After two moves in quick succession, the state of an earlier owner may still be in transit.
	acquired, _ := d.view.LastChangeOf(l.Locator, moved.Add(-1))
	if d.now.Sub(acquired) < discoveryLag {
		return
	}

	x := t.addRow(l)
	x.custody.Due(moved.Add(-1), "")
	d.Release(x, moved, successor, false)
}

// updateOwner releases or acquires x. effectiveTimes are the changes of the View since the last
// Turn. If a peer has owned x only between them, x is released and acquired again, because that
// peer waits.
func (t *Table[S]) updateOwner(x *row[S], effectiveTimes []time.Time) {
	d := t.driver
	it := x.toItem()
	if x.listed.IsZero() {
		x.listed = d.now
	}

	releaseIfMoved := func(at time.Time) (isSelf bool) {
		successor, isSelf := d.findOwner(it, at)
		if !isSelf && x.isOwned {
			t.releaseItem(x, d.findMoveTime(it, at), successor)
		}
		return isSelf
	}

	for i := 0; x.isOwned && i < len(effectiveTimes); i++ {
		releaseIfMoved(effectiveTimes[i].Add(-1))
	}

	isSelf := releaseIfMoved(d.now)
	mayAcquire := t.isListed(x) && !t.isPaused()
	if isSelf && !x.isOwned && mayAcquire {
		x.isOwned = true
		t.acquireItem(x)
	}
	x.former = ""
}

// acquireItem begins a term of an owned item, unless its previous run has not stopped.
func (t *Table[S]) acquireItem(x *row[S]) {
	// A second run would repeat the work of the first. Stopped calls this function again.
	if x.isRunning {
		return
	}

	since, before := t.driver.view.LastChangeOf(x.Locator, t.driver.now)

	// An item that appeared long after the move has had no former owner, so a wait would only time out.
	known := x.listed.Add(-discoveryLag)
	former := x.former
	if former == "" && known.Before(since) && !isResuming(t.driver.view, since) {
		former = before.Name
	}
	if former == t.driver.cfg.Self { // an earlier process
		former = ""
	}

	x.since = since
	t.driver.Acquire(x, latest(since, known), former)
}

func (t *Table[S]) releaseItem(x *row[S], at time.Time, successor string) {
	if x.isOwned {
		x.isOwned = false
		t.driver.Release(x, at, successor, false)
	}
}

// applyStep turns the steps of a custody into actions.
func (t *Table[S]) applyStep(x *row[S], s handover.Step[S]) {
	switch {
	case s.Do == handover.Serve || s.Do == handover.Start:
		t.startItem(x)
	case s.Do == handover.Finish && x.isRunning:
		t.actions = append(t.actions, Action[S]{ID: x.ID, IsStop: true, Since: s.At, Successor: s.Peer})
	case s.Do == handover.Finish:
		t.driver.Finish(x)
	}
}

func (t *Table[S]) startItem(x *row[S]) {
	x.isRunning = true
	x.term = x.custody.Term()
	x.checkpoint = nil

	state, _ := x.custody.Take(x.term)
	t.actions = append(t.actions, Action[S]{ID: x.ID, Since: x.since, State: state})
}

// Stopped records the end of a run and its last state. An item that stops by itself is not started
// again until it has moved away and back, or until Resume.
func (t *Table[S]) Stopped(id uint64, state S) {
	x := t.rows[id]
	if x == nil || !x.isRunning {
		return
	}

	x.isRunning = false

	// The state is stored first, because Finish sends it and ends the term.
	x.custody.Put(x.term, state)
	t.driver.Finish(x)

	if t.isPaused() {
		// A crash is noticed after its effective time, so checkpoints may be dated after the release.
		// The final state must supersede them.
		if !x.copiedAt.IsZero() {
			x.custody.Copy(x.copiedAt.Add(1), state)
		}
		t.shareState(x)
	} else if !x.isOwned && t.isListed(x) {
		t.sendLastState(x, state)
	}

	if !x.isOwned && !t.isListed(x) {
		t.deleteRow(x)
	} else if x.isOwned && !x.custody.Ours() {
		t.acquireItem(x)
	}
}

// Resume starts the owned items that have stopped by themselves.
func (t *Table[S]) Resume() {
	for _, x := range t.sortRows() {
		if !x.isRunning && x.custody.Stage() == handover.Serving {
			t.startItem(x)
		}
	}
}

// Close stops all items. Each state is sent to the next owner, if the View has one.
func (t *Table[S]) Close(now time.Time) {
	t.driver.Observe(now, t.driver.view)
	t.driver.Close()

	for _, x := range t.sortRows() {
		if x.isOwned && t.driver.Leave(x) {
			x.isOwned = false
		}
		t.releaseItem(x, now, "")
	}

	// If the quorum is about to be lost, the next owner may stop before a state reaches it.
	t.lacksQuorum = willLackQuorum(t.driver.view, now)
	if t.isPaused() {
		t.shareStates(true)
		t.shareEarly()
	}
}

// TakeActions returns the actions since its previous call, in their order.
func (t *Table[S]) TakeActions() []Action[S] {
	actions := t.actions
	t.actions = nil
	return actions
}

// Next returns when Turn has work to do, or the zero time.
func (t *Table[S]) Next() time.Time {
	d := t.driver
	at := earliest(d.Next(), earliest(t.copyAt, t.dropAt))
	at = earliest(at, t.resumeAt)
	if effectiveTimes := d.view.EffectiveTimes(d.now, d.now.Add(horizon)); len(effectiveTimes) > 0 {
		return earliest(at, effectiveTimes[0])
	}
	return at
}

// Contains reports whether an item is listed, or is removed and may still run.
func (t *Table[S]) Contains(id uint64) bool {
	return t.listings.find(id) != nil || t.rows[id] != nil
}

// Owned yields the items for which Owns reports true.
func (t *Table[S]) Owned(yield func(id uint64) bool) {
	for id, x := range t.rows {
		if x.isOwned && t.isListed(x) && !yield(id) {
			return
		}
	}
}

// Owns reports whether an item is listed, and was this node's at the last Turn.
func (t *Table[S]) Owns(id uint64) bool { return t.isListed(t.rows[id]) && t.rows[id].isOwned }
