package ownership

import (
	"time"

	"github.com/divvy-collector/divvy/cluster/handover"
	"github.com/divvy-collector/divvy/cluster/schedule"
)

const (
	slotMargin = 100 * time.Millisecond // the time after a slot by which the clock has reported it
	moveMargin = time.Second            // the time after a move by which all nodes have noticed it
)

// An arrival is a state that was received before this node acquired its item.
type arrival[T any] struct {
	item T
	slot time.Time
	due  time.Time // when it is forwarded, unless this node owns the item
	hops int       // of the forwarded message
}

// Announce sends each move to its new owner, which passes handover.FindScheduled to its clock.
func (d *Driver[T, S]) Announce(moves []schedule.Move) {
	for _, m := range moves {
		d.cfg.Send(m.Owner, handover.Message{Kind: handover.Scheduled, Key: m.Key, Slot: m.Slot})
	}
}

// performStep sends the message of a step and passes the step to the engine.
func (d *Driver[T, S]) performStep(x T, s handover.Step[S], hops int) {
	switch s.Do {
	case handover.Nothing:
		return
	case handover.Send:
		it := d.describe(x)
		d.redirectState(it, &s)
		m := d.buildMessage(it, handover.Given, s.At, s.State)
		m.Hops = hops
		d.cfg.Send(s.Peer, m)
	case handover.Spread:
		d.cfg.Send(s.Peer, d.buildMessage(d.describe(x), handover.Copied, s.At, s.State))
	case handover.Disown:
		d.cfg.Send(s.Peer, d.buildMessage(d.describe(x), handover.Vanished, s.At, s.State))
	}

	d.apply(x, s)
}

func (d *Driver[T, S]) buildMessage(it Item[S], kind handover.Kind, slot time.Time, state S) handover.Message {
	m := handover.Message{Kind: kind, Key: it.Locator.Key, Part: it.Part, Slot: slot}
	if d.cfg.Encode != nil {
		m.State, m.Remark = d.cfg.Encode(state)
	}
	return m
}

// redirectState addresses the state of an item without slots to a later owner, if the item has moved
// again or is about to. The owner in between may stop before the message arrives.
func (d *Driver[T, S]) redirectState(it Item[S], s *handover.Step[S]) {
	if it.Interval > 0 {
		return
	}

	from := latest(d.now, s.At)
	for _, at := range []time.Time{from, from.Add(moveMargin)} {
		if peer, _ := d.findOwner(it, at); peer != s.Peer && d.Reachable(peer) != "" {
			s.Peer = peer
			s.At = d.findMoveTime(it, at)
		}
	}
}

// Validate reports whether a message about an item with slots is recent, and whether its sender
// may send it. Without a state, Given is never forwarded, so it must come from the former owner.
// Other kinds must come from the owner of their slot.
func (d *Driver[T, S]) Validate(x T, from string, m handover.Message) bool {
	it := d.describe(x)
	slot := m.Slot
	if d.now.Sub(slot).Abs() > schedule.MaxLost*it.Interval {
		return false
	}

	if m.Kind == handover.Given {
		if d.cfg.Decode != nil {
			return true
		}
		slot = slot.Add(-it.Interval)
	}

	peer, _ := d.findOwner(it, slot)
	return peer != "" && peer == from
}

// Receive handles a Given or Copied message, and ignores others. It reports whether the custody
// has accepted a Given state.
func (d *Driver[T, S]) Receive(x T, m handover.Message) (accepted bool, err error) {
	if m.Kind != handover.Given && m.Kind != handover.Copied {
		return false, nil
	}

	it := d.describe(x)
	hasState := d.cfg.Decode != nil
	var state S
	if hasState {
		state, err = d.cfg.Decode(m)
		if err != nil {
			return false, err
		}
	}

	if m.Kind == handover.Copied {
		it.Custody.Copy(m.Slot, state)
		return false, nil
	}

	// The state of an item with slots is valid only for its slot, so it goes to that slot's owner.
	peer, isSelf := d.findOwner(it, m.Slot)
	if hasState && it.Interval > 0 && !isSelf {
		// Nodes with different Views could otherwise pass the message back and forth for ever.
		m.Hops++
		if m.Hops <= handover.MaxHops && d.Reachable(peer) != "" {
			d.cfg.Send(peer, m)
		}
		return false, nil
	}

	s := it.Custody.Receive(m.Slot, state)
	d.performStep(x, s, m.Hops)
	if s.Do == handover.Keep && hasState && m.Hops < handover.MaxHops {
		d.addArrival(x, it, m)
	}
	return s.Do != handover.Nothing, nil
}

// addArrival schedules the forwarding of the state in m, in case this node does not acquire x.
func (d *Driver[T, S]) addArrival(x T, it Item[S], m handover.Message) {
	a := arrival[T]{item: x, slot: m.Slot, due: m.Slot.Add(slotMargin), hops: m.Hops + 1}
	if it.Interval == 0 {
		a.due = latest(d.now, m.Slot).Add(moveMargin)
	}

	d.arrivals = append(d.arrivals, a)

	// No further Advance may follow.
	if d.isClosed {
		d.forwardArrivals()
	}
}

// forwardArrivals forwards the arrivals that are due.
func (d *Driver[T, S]) forwardArrivals() {
	arrivals := d.arrivals
	d.arrivals = nil

	for _, a := range arrivals {
		if d.isClosed || !d.now.Before(a.due) {
			d.forwardState(a)
		} else {
			d.arrivals = append(d.arrivals, a)
		}
	}
}

// forwardState sends an unused state to the node that needs it.
func (d *Driver[T, S]) forwardState(a arrival[T]) {
	it := d.describe(a.item)
	at := a.slot
	if it.Interval == 0 {
		at = latest(d.now, at)
	}

	_, isSelf := d.findOwner(it, at)
	willAcquire := isSelf && !d.isClosed
	if it.Custody.Ours() || willAcquire {
		return
	}

	if isSelf {
		at = at.Add(it.Interval) // this node will not serve the slot
	}
	successor, slot := d.findSuccessor(it, at)
	if d.Reachable(successor) == "" {
		return
	}

	step := it.Custody.Lose(latest(slot, a.slot), successor, false)
	if step.Do == handover.Finish {
		d.performStep(a.item, it.Custody.Finished(), a.hops)
	}
}
