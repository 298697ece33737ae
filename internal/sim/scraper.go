package sim

import (
	"slices"
	"time"

	"github.com/divvy-collector/divvy/fleet/handover"
	"github.com/divvy-collector/divvy/fleet/owner"
	"github.com/divvy-collector/divvy/fleet/schedule"
)

const (
	scrapeTime = 200 * time.Millisecond // the longest usual scrape; one in 20 takes up to the interval
	commitTime = 250 * time.Millisecond // the longest time from a scrape to its record
	holdTime   = 5 * time.Second        // the longest wait for the previous owner of a target
)

// A target is the state of one key in one process.
type target struct {
	custody handover.Custody[struct{}]
	hold    int // number of the current hold; 0: none
	held    []*sample
	last    *sample   // of the latest scrape
	ends    time.Time // when that scrape ends
}

// A scraper produces the samples of one process.
type scraper struct {
	*writer
	targets     []target
	holds       int // so far
	uncommitted []*sample
}

// scrapeRound scrapes the slots that are due, and releases the targets that have moved.
func (s *scraper) scrapeRound(round schedule.Round) {
	w := s.node.w
	for _, due := range round.Due {
		i, former := w.index[due.Key], ""
		if due.From != "" {
			former = w.reached(s.node, due.From)
		}
		if s.targets[i].custody.Due(due.Slot, former).Do == handover.Wait {
			s.beginHold(i)
		}
		s.scrapeTarget(i, due.Slot)
	}
	for _, lost := range round.Lost {
		i := w.index[lost.Key]
		s.applyStep(i, s.targets[i].custody.Lose(lost.Slot, w.reached(s.node, lost.Owner), lost.Slots == schedule.MaxLost))
	}
}

func (s *scraper) scrapeTarget(i int, slot time.Time) {
	w, t := s.node.w, &s.targets[i]
	x := &sample{sampleID: sampleID{i, slot.UnixNano()}, node: s.node, scraped: w.now}
	s.d.samples, t.last = append(s.d.samples, x), x
	longest := scrapeTime
	if w.rnd.IntN(20) == 0 {
		longest = w.cfg.Interval
	}
	// The scrapes of one target end in order.
	if ends := w.now.Add(time.Duration(w.rnd.Int64N(int64(longest)))); ends.After(t.ends) {
		t.ends = ends
	}
	s.after(t.ends.Sub(w.now), func() {
		if x.held = t.hold != 0; x.held {
			t.held, x.ended = append(t.held, x), w.now
		} else {
			s.commit(x)
		}
	})
}

// isIdle reports whether the samples of all scrapes are in the queue.
func (s *scraper) isIdle() bool {
	return !slices.ContainsFunc(s.targets, func(t target) bool { return t.last != nil && !t.last.committed })
}

// commit adds a sample to the next record.
func (s *scraper) commit(x *sample) {
	if s.uncommitted = append(s.uncommitted, x); len(s.uncommitted) == 1 {
		s.after(commitTime, func() {
			s.appendRecord(s.uncommitted)
			s.uncommitted = nil
		})
	}
}

func (s *scraper) beginHold(i int) {
	s.endHold(i)
	s.holds++
	t, hold := &s.targets[i], s.holds
	t.hold = hold
	s.after(holdTime, func() {
		if t.hold == hold {
			t.custody.Expire()
			s.endHold(i)
		}
	})
}

func (s *scraper) endHold(i int) {
	t := &s.targets[i]
	for _, x := range t.held {
		x.released = s.node.w.now
		s.commit(x)
	}
	t.hold, t.held = 0, nil
}

// applyStep carries out a decision of a target's custody.
func (s *scraper) applyStep(i int, step handover.Step[struct{}]) {
	if step.Do == handover.Nothing {
		return
	}
	s.endHold(i)
	switch {
	case step.Do == handover.Finish && step.Peer != "":
		s.awaitDelivery(i, s.node.w.now.Add(holdTime))
	case step.Do == handover.Send:
		s.sendMessage(step.Peer, 0, func(to *writer) {
			to.scraper.applyStep(i, to.scraper.targets[i].custody.Receive(step.At, struct{}{}))
		})
	}
}

// awaitDelivery notifies the new owner of a target once its last sample is delivered or ordered.
func (s *scraper) awaitDelivery(i int, deadline time.Time) {
	t := &s.targets[i]
	switch {
	case s.transfer != nil: // a sample that a peer has stored is not delivered yet
	case t.last == nil, t.last.committed && !s.disk.main.contains(t.last),
		t.last.committed && s.barriers.IsOrdered(t.last.written, s.disk.main.findHead(), s.node.clock()):
		s.applyStep(i, t.custody.Finished())
	case s.node.w.now.Before(deadline):
		s.after(100*time.Millisecond, func() { s.awaitDelivery(i, deadline) })
	}
}

// releaseTargets ends all holds, and gives up all targets of a node that has left.
func (s *scraper) releaseTargets() {
	n := s.node
	for i, key := range n.w.keys {
		s.endHold(i)
		slot := owner.NextSlot(key, n.w.cfg.Interval, n.clock())
		if m, ok := n.view.Owner(key, slot); ok && m.Name != n.Name && s.targets[i].custody.Ours() {
			s.applyStep(i, s.targets[i].custody.Lose(slot, n.w.reached(n, m.Name), false))
		}
	}
}
