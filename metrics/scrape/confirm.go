package scrape

import (
	"slices"
	"time"

	"github.com/divvy-collector/divvy/cluster/handover"
	"github.com/divvy-collector/divvy/cluster/handover/batcher"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/cluster/ownership"
	"github.com/divvy-collector/divvy/cluster/schedule"
)

// Nodes agree on the owner of a slot, but each node discovers targets by itself. The new owner of a
// target may therefore not list it, because the target was deleted or because discovery has not
// found it yet. Such an owner does not scrape the target and cannot mark its series. The old owner
// thus stays responsible for the staleness markers until another node confirms a scrape. It queries
// the owner of each slot:
//
//	response              action of the old owner
//	Answered              releases the series
//	Failed                marks the series, except for the report series
//	Unserved              queries again at the next slot; marks all series once its
//	                      own discovery has removed the target for two slots
//	none to maxQueries    releases the series; marks them first if the target was
//	                      removed before the move

// maxQueries is how many queries in a row a node may leave without a response.
const maxQueries = 3

// A pendingMove is the move of a target that no other node is known to have scraped
// since.
type pendingMove struct {
	first    time.Time   // first slot that belonged to another node
	checked  time.Time   // last slot that was checked
	open     []openQuery // oldest first
	unserved bool        // a node has responded with Unserved
}

// An openQuery is a node that has not responded yet.
type openQuery struct {
	node string
	sent int
}

// findQuery returns the index of the open query to a node, or -1.
func (m *pendingMove) findQuery(node string) int {
	return slices.IndexFunc(m.open, func(q openQuery) bool { return q.node == node })
}

// dropExpired removes the expired queries to nodes that have left the cluster, since
// such nodes mark no series. It returns false if a query to a member has expired.
func (m *pendingMove) dropExpired(view owner.View, slot time.Time) bool {
	m.open = slices.DeleteFunc(m.open, func(q openQuery) bool {
		serves := func(x owner.Member) bool { return x.Name == q.node && x.Serves(slot) }
		return q.sent == maxQueries && !slices.ContainsFunc(view.Members(), serves)
	})
	return !slices.ContainsFunc(m.open, func(q openQuery) bool { return q.sent == maxQueries })
}

// firstSlotGone returns the first slot after the removal of t. The caller must hold the pool's mu.
func (t *target) firstSlotGone() time.Time {
	return owner.NextSlot(t.id.key, t.id.Interval, t.custody.Gone())
}

// receiveUnserved closes the query that a node has responded to. The caller must hold the pool's
// mu.
func (t *target) receiveUnserved(from string, first time.Time) {
	m := t.move
	if m == nil || m.first.UnixMilli() != first.UnixMilli() {
		return
	}

	if i := m.findQuery(from); i >= 0 {
		m.open = slices.Delete(m.open, i, i+1)
		m.unserved = true
	}
}

// A moveTracker starts, advances and ends the pending moves of a pool's targets. It is guarded by
// the pool's mu.
type moveTracker struct {
	driver   *ownership.Driver[*target, noState]
	outbox   *batcher.Outbox
	recheck  *recheckTimer
	settings func() *settings // returns the current ones

	overdue map[*target]struct{} // pending moves whose slots the clock no longer reports
}

// handleLostSlot handles a slot of t that belongs to another node.
func (mt *moveTracker) handleLostSlot(t *target, l schedule.Lost) {
	if l.Slots == 1 && l.Owner != "" && !t.isGone() {
		mt.settings().metrics.moved.Inc()
	}

	newOwner := mt.driver.Reachable(l.Owner)
	isLast := l.Slots == schedule.MaxLost
	switch {
	case t.move == nil:
		served := t.custody.Ours()
		mt.driver.Release(t, l.Slot, newOwner, isLast)
		if !served || newOwner == "" {
			return
		}
		t.move = &pendingMove{first: l.Slot}
	case newOwner == "":
		mt.releaseSeries(t, l.Slot)
		return
	}

	mt.checkMove(t, l.Slot, newOwner)
	if t.move != nil && isLast {
		// The clock reports no further lost slots, so the timer continues the checks.
		mt.overdue[t] = struct{}{}
		mt.recheck.arm(t.move.checked.Add(t.id.Interval))
	}
}

// checkMove advances the pending move of t by a slot that this node does not scrape. newOwner is
// the owner of the slot, or "" if this node owns it.
func (mt *moveTracker) checkMove(t *target, slot time.Time, newOwner string) {
	m := t.move
	if !slot.After(m.checked) {
		return
	}

	responsive := m.dropExpired(mt.settings().cfg.View.Load(), slot)
	if t.isGone() && len(m.open) == 0 && slot.After(m.first) {
		if end := t.firstSlotGone(); slot.After(end) {
			mt.driver.Apply(t, t.custody.Answered(end, handover.Vanished))
			return
		}
	}
	if !responsive {
		mt.releaseSeries(t, slot)
		return
	}

	m.checked = slot
	if newOwner != "" && m.findQuery(newOwner) < 0 {
		m.open = append(m.open, openQuery{node: newOwner})
	}

	for i := range m.open {
		m.open[i].sent++
		mt.outbox.Send(m.open[i].node, handover.Message{Kind: handover.Query, Key: t.id.key, Slot: m.first})
	}
}

// checkOverdue advances the overdue moves by their latest slots.
func (mt *moveTracker) checkOverdue() {
	cfg := &mt.settings().cfg
	view := cfg.View.Load()
	now := time.Now().Round(0)

	for t := range mt.overdue {
		slot := owner.Slot(t.id.key, t.id.Interval, now)
		m, ok := t.id.findOwner(view, slot)
		switch {
		case ok && isSelf(m, cfg.Self): // the clock reports this slot
		case mt.driver.Reachable(m.Name) == "":
			mt.releaseSeries(t, slot)
		default:
			mt.checkMove(t, slot, m.Name)
		}

		if t.move != nil {
			mt.recheck.arm(slot.Add(t.id.Interval))
		}
	}
}

// receiveResult handles the result of a slot that another node owned.
func (mt *moveTracker) receiveResult(t *target, from string, msg handover.Message) {
	m := t.move
	if msg.Kind == handover.Failed {
		hasEarlierQuery := m != nil && m.findQuery(from) > 0
		if t.confirmed || hasEarlierQuery {
			return // an earlier owner has or may have scraped the target, and then marks the series
		}
	}

	step := t.custody.Answered(msg.Slot, msg.Kind)
	if step.Do != handover.Nothing {
		mt.driver.Apply(t, step)
		return
	}

	if m == nil || msg.Slot.UnixMilli() < m.first.UnixMilli() {
		return
	}
	if _, overdue := mt.overdue[t]; overdue {
		mt.releaseSeries(t, msg.Slot)
		return
	}

	t.confirmed = true
	mt.clearMove(t) // the scrape cache stays until the last lost slot: the target may return
}

// releaseSeries releases the series of a target that has moved.
func (mt *moveTracker) releaseSeries(t *target, slot time.Time) {
	mt.clearMove(t)
	mt.driver.Release(t, slot, "", true)
}

// clearMove ends the pending move of t, if there is one.
func (mt *moveTracker) clearMove(t *target) {
	t.move = nil
	delete(mt.overdue, t)
}
