package sim

import (
	"slices"
	"time"

	"github.com/divvy-collector/divvy/cluster/handover"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/cluster/ownership"
	"github.com/divvy-collector/divvy/cluster/schedule"
)

const (
	scrapeTime = 200 * time.Millisecond // the longest usual scrape; one in 20 takes up to the interval
	commitTime = 250 * time.Millisecond // the longest time from a scrape to its record
	holdTime   = 5 * time.Second        // the longest wait for the previous owner of a target
)

// A target is the state of one key in one process.
type target struct {
	custody handover.Custody[struct{}]
	isHeld  bool
	held    []*sample
	last    *sample   // of the latest scrape
	ends    time.Time // when that scrape ends
}

// A scraper produces the samples of one process.
type scraper struct {
	*writer
	targets     []target
	driver      *ownership.Driver[int, struct{}] // its items are indexes of targets; see currentDriver
	uncommitted []*sample
}

// currentDriver returns the driver, with the present time and View.
func (s *scraper) currentDriver() *ownership.Driver[int, struct{}] {
	n := s.node
	w := n.w
	if s.driver == nil {
		cfg := ownership.Config[struct{}]{
			Self:    n.Name,
			Reaches: func(node string) bool { return w.reachableName(n, node) != "" },
			Send:    s.sendHandover,
			Timeout: holdTime,
		}
		describeItem := func(i int) ownership.Item[struct{}] {
			locator := owner.Locator{Key: w.keys[i], Fetch: w.entries[i].Fetch}
			return ownership.Item[struct{}]{Custody: &s.targets[i].custody, Locator: locator, Interval: w.cfg.Interval}
		}
		s.driver = ownership.NewDriver(cfg, describeItem, s.applyStep)
	}

	s.driver.Observe(n.clock(), n.view)
	return s.driver
}

// scrapeRound scrapes the slots that are due, and releases the targets that have moved.
func (s *scraper) scrapeRound(round schedule.Round) {
	w := s.node.w
	d := s.currentDriver()

	for _, due := range round.Due {
		d.Acquire(w.index[due.Key], due.Slot, due.From)
		s.scrapeTarget(w.index[due.Key], due.Slot)
	}
	for _, lost := range round.Lost {
		d.Release(w.index[lost.Key], lost.Slot, lost.Owner, lost.Slots == schedule.MaxLost)
	}
	d.Advance()
}

func (s *scraper) sendHandover(node string, m handover.Message) {
	s.sendMessage(node, 0, func(to *writer) {
		d := to.scraper.currentDriver()
		i := s.node.w.index[m.Key]
		if d.Validate(i, s.node.Name, m) {
			_, _ = d.Receive(i, m)
		}
	})
}

func (s *scraper) scrapeTarget(i int, slot time.Time) {
	w := s.node.w
	t := &s.targets[i]
	x := &sample{sampleID: sampleID{i, slot.UnixNano()}, node: s.node, scraped: w.now}
	s.d.samples = append(s.d.samples, x)
	t.last = x

	longest := scrapeTime
	if w.rnd.IntN(20) == 0 {
		longest = w.cfg.Interval
	}
	// The scrapes of one target end in order.
	if ends := w.now.Add(time.Duration(w.rnd.Int64N(int64(longest)))); ends.After(t.ends) {
		t.ends = ends
	}

	s.after(t.ends.Sub(w.now), func() {
		x.held = t.isHeld
		if x.held {
			t.held = append(t.held, x)
			x.ended = w.now
		} else {
			s.commitSample(x)
		}
	})
}

// isIdle reports whether the samples of all scrapes are in the queue.
func (s *scraper) isIdle() bool {
	return !slices.ContainsFunc(s.targets, func(t target) bool { return t.last != nil && !t.last.committed })
}

// commitSample adds a sample to the next record.
func (s *scraper) commitSample(x *sample) {
	s.uncommitted = append(s.uncommitted, x)
	if len(s.uncommitted) == 1 {
		s.after(commitTime, func() {
			s.appendRecord(s.uncommitted)
			s.uncommitted = nil
		})
	}
}

func (s *scraper) endHold(i int) {
	t := &s.targets[i]
	for _, x := range t.held {
		x.released = s.node.w.now
		s.commitSample(x)
	}

	t.isHeld = false
	t.held = nil
}

// applyStep carries out a decision of a target's custody.
func (s *scraper) applyStep(i int, step handover.Step[struct{}]) {
	if step.Do == handover.Serve {
		return
	}

	s.endHold(i)
	switch {
	case step.Do == handover.Finish && step.Peer != "":
		s.awaitDelivery(i, s.node.w.now.Add(holdTime))
	case step.Do == handover.Wait:
		s.targets[i].isHeld = true
		s.after(holdTime, func() { s.currentDriver().Advance() })
	}
}

// awaitDelivery notifies the new owner of a target once its last sample is delivered or ordered.
func (s *scraper) awaitDelivery(i int, deadline time.Time) {
	t := &s.targets[i]
	switch {
	case s.transfer != nil: // a sample that a peer has stored is not delivered yet
	case t.last == nil, t.last.committed && !s.disk.main.contains(t.last),
		t.last.committed && s.barriers.IsOrdered(t.last.written, s.disk.main.findHead(), s.node.clock()):
		s.currentDriver().Finish(i)
	case s.node.w.now.Before(deadline):
		s.after(100*time.Millisecond, func() { s.awaitDelivery(i, deadline) })
	}
}

// releaseTargets ends all holds, and releases all targets of a node that has left.
func (s *scraper) releaseTargets() {
	d := s.currentDriver()
	for i := range s.targets {
		d.Apply(i, s.targets[i].custody.Expire())
		d.Leave(i)
	}
}
