package scrape

import (
	"slices"
	"time"

	"github.com/divvy-collector/divvy/fleet/handover"
	"github.com/divvy-collector/divvy/fleet/owner"
	"github.com/divvy-collector/divvy/fleet/schedule"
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
//
// Older versions ignore queries, but send Answered and Failed after their first slot.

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

// checkMoveLocked advances the pending move of t by a slot that this node does not scrape. newOwner
// is the owner of the slot, or "" if this node owns it. The caller must hold mu.
func (p *Pool) checkMoveLocked(t *target, slot time.Time, newOwner string) {
	m := t.move
	if !slot.After(m.checked) {
		return
	}
	responsive := m.dropExpired(p.set.cfg.View.Load(), slot)
	if t.isGone() && len(m.open) == 0 && slot.After(m.first) {
		if end := t.firstSlotGone(); slot.After(end) {
			p.driver.Apply(t, t.custody.Answered(end, handover.Vanished))
			return
		}
	}
	if !responsive {
		p.releaseLocked(t, slot)
		return
	}
	m.checked = slot
	if newOwner != "" && m.findQuery(newOwner) < 0 {
		m.open = append(m.open, openQuery{node: newOwner})
	}
	for i := range m.open {
		m.open[i].sent++
		p.outbox.Send(m.open[i].node, handover.Message{Kind: handover.Query, Key: t.id.key, Slot: m.first})
	}
}

// firstSlotGone returns the first slot after the removal of t. The caller must hold the pool's mu.
func (t *target) firstSlotGone() time.Time {
	return owner.NextSlot(t.id.key, t.id.Interval, t.custody.Gone())
}

// releaseLocked releases the series of a target that has moved. The caller must hold mu.
func (p *Pool) releaseLocked(t *target, slot time.Time) {
	p.clearMoveLocked(t)
	p.driver.Release(t, slot, "", true)
}

// clearMoveLocked ends the pending move of t, if there is one. The caller must hold mu.
func (p *Pool) clearMoveLocked(t *target) {
	t.move = nil
	delete(p.overdue, t)
}

// receiveUnserved closes the query that a node has responded to. The caller must hold the pool's
// mu.
func (t *target) receiveUnserved(from string, first time.Time) {
	m := t.move
	if m == nil || m.first.UnixMilli() != first.UnixMilli() {
		return
	}
	if i := m.findQuery(from); i >= 0 {
		m.open, m.unserved = slices.Delete(m.open, i, i+1), true
	}
}

// receiveResultLocked handles the result of a slot that another node owned. The caller must hold
// mu.
func (p *Pool) receiveResultLocked(t *target, from string, msg handover.Message) {
	m := t.move
	if msg.Kind == handover.Failed && (t.confirmed || m != nil && m.findQuery(from) > 0) {
		return // an earlier owner has or may have scraped the target, and then marks the series
	}
	if s := t.custody.Answered(msg.Slot, msg.Kind); s.Do != handover.Nothing {
		p.driver.Apply(t, s)
		return
	}
	if m == nil || msg.Slot.UnixMilli() < m.first.UnixMilli() {
		return
	}
	if _, overdue := p.overdue[t]; overdue {
		p.releaseLocked(t, msg.Slot)
		return
	}
	t.confirmed = true
	p.clearMoveLocked(t) // the scrape cache stays until the last lost slot: the target may return
}

// addOverdueLocked keeps checking the pending move of t after the clock has reported its last lost
// slot. The caller must hold mu.
func (p *Pool) addOverdueLocked(t *target) {
	p.overdue[t] = struct{}{}
	p.armRecheckLocked(t.move.checked.Add(t.id.Interval))
}

// armRecheckLocked schedules checkOverdue for a time, unless it runs earlier. The caller must hold
// mu.
func (p *Pool) armRecheckLocked(at time.Time) {
	if !p.recheckAt.IsZero() && !at.Before(p.recheckAt) {
		return
	}
	p.recheckAt = at
	if p.recheck == nil {
		p.recheck = time.AfterFunc(time.Until(at), p.checkOverdue)
		return
	}
	p.recheck.Reset(time.Until(at))
}

// checkOverdue advances the driver, and the overdue moves by their latest slots.
func (p *Pool) checkOverdue() {
	defer p.wg.Supervisor().Recover()
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closing {
		return
	}
	p.recheckAt = time.Time{}
	p.driveLocked(func() {
		view, now := p.set.cfg.View.Load(), time.Now().Round(0)
		for t := range p.overdue {
			slot := owner.Slot(t.id.key, t.id.Interval, now)
			switch m, ok := t.id.findOwner(view, slot); {
			case ok && m.Name == p.set.cfg.Self && !m.Peer: // the clock reports this slot
			case p.driver.Reachable(m.Name) == "":
				p.releaseLocked(t, slot)
			default:
				p.checkMoveLocked(t, slot, m.Name)
			}
			if t.move != nil {
				p.armRecheckLocked(slot.Add(t.id.Interval))
			}
		}
	})
}

// handleLostSlotLocked handles a slot of t that belongs to another node. The caller must hold mu.
func (p *Pool) handleLostSlotLocked(t *target, l schedule.Lost) {
	if l.Slots == 1 && l.Owner != "" && !t.isGone() {
		p.set.metrics.moved.Inc()
	}
	newOwner := p.driver.Reachable(l.Owner)
	switch {
	case t.move == nil:
		served := t.custody.Ours()
		p.driver.Release(t, l.Slot, newOwner, l.Slots == schedule.MaxLost)
		if !served || newOwner == "" {
			return
		}
		t.move = &pendingMove{first: l.Slot}
	case newOwner == "":
		p.releaseLocked(t, l.Slot)
		return
	}
	p.checkMoveLocked(t, l.Slot, newOwner)
	if t.move != nil && l.Slots == schedule.MaxLost {
		p.addOverdueLocked(t)
	}
}
