package demo

import (
	"slices"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/testkit/stall"
	"github.com/divvy-collector/divvy/testkit/testbed"
)

// A nodeExit records when a node was killed or stopped.
type nodeExit struct {
	node string
	at   time.Time
}

// detectionWindow is the time that peers may need to detect a kill. Slots of the killed node's
// targets may fail for this long plus one interval.
const detectionWindow = 5 * time.Second

// deliveryDelay is how long a scrape may take to arrive and be recorded.
const deliveryDelay = 2 * time.Second

// collectState returns the current state of the demo.
//
// A completed scrape that the receiver lacks is waiting, held by a node that has exited, or lost.
// It counts as waiting only while a node reports a backlog or does not respond, the receiver is
// down, or the scrape is younger than deliveryDelay. After all nodes have exited, no scrape is
// waiting.
//
// The nodes are polled first, so that all data that they report as delivered is at the receiver.
func (d *demo) collectState() state {
	s := state{
		elapsed:  time.Since(d.journal.started),
		interval: d.cfg.Interval,
		targets:  d.cfg.Targets,
		series:   d.bed.Fleet.Series(),
		nodes:    d.pollNodes(),
		down:     d.down,
		events:   d.journal.listEvents(),
		stalls:   d.journal.listStalls(),
	}
	d.countSlots(&s)

	now := time.Now()
	settled := now.Add(-deliveryDelay)
	if d.closed {
		settled = now.Add(time.Hour)
	}

	verdict := testbed.Check(d.bed.Fleet, d.bed.Receiver, settled)
	report := d.bed.Receiver.Report()
	s.scraped = d.bed.Fleet.Answered()
	s.delivered = report.Scrapes
	s.late = report.Late
	s.lag = report.LagP50
	s.rate = d.rate.perSecond(now, float64(report.Samples))

	ends := slices.Concat(d.kills, d.stops)
	missing := slices.DeleteFunc(verdict.Lost, func(scrape testbed.Scrape) bool {
		killed := isHeldByExitedNode(ends, scrape)
		if killed {
			s.killed++
		}
		return killed
	})

	waiting := d.down || slices.ContainsFunc(s.nodes, nodeState.mayHaveBacklog)
	if !waiting || d.closed {
		s.lost = int64(len(missing))
	}
	s.waiting = max(0, s.scraped-s.delivered-s.killed-s.lost)

	s.lines = d.lines.countLines(d.describeReaders(s.nodes, settled))
	return s
}

// mayHaveBacklog reports whether a node that has not exited reports a backlog, or does not respond.
func (n nodeState) mayHaveBacklog() bool {
	if n.gone {
		return false
	}
	return !n.responds || n.backlog > 0
}

// catchUpTimeout is how long a restarted node may take to read the lines written while it was down.
const catchUpTimeout = 10 * time.Second

// describeReaders returns the state of each node as a log reader. Lines written after settled may
// still be in flight.
func (d *demo) describeReaders(states []nodeState, settled time.Time) map[string]readerState {
	all := map[string]readerState{}
	for i, n := range d.nodes {
		r := readerState{gone: !n.gone.IsZero(), due: settled}

		slow := n.leaving || time.Since(n.started) < catchUpTimeout // it delivers the rest, or catches up
		mayLag := !states[i].responds || states[i].linesLate > deliveryDelay
		mayBeDelayed := slow || d.down || mayLag
		if mayBeDelayed && !d.closed {
			r.due = time.Unix(0, 0)
		}
		all[n.name] = r
	}
	return all
}

// pollNodes polls all nodes concurrently.
func (d *demo) pollNodes() []nodeState {
	states := make([]nodeState, len(d.nodes))
	var wg sync.WaitGroup
	for i, n := range d.nodes {
		wg.Go(func() { states[i] = n.pollState(d.client) })
	}
	wg.Wait()
	return states
}

// countSlots adds the slot counts that the targets recorded to s.
func (d *demo) countSlots(s *state) {
	before := d.slotCutoff
	if before.IsZero() {
		before = time.Now()
	}

	// A scrape counts only when its response is complete.
	slots := testbed.CheckSlots(d.bed.Fleet, d.cfg.Interval, before.Add(-d.cfg.Interval/4))
	s.served = slots.Served
	s.maxGap = slots.LongestGap

	for _, slip := range slots.Violations {
		count := &s.planned
		if isCausedByKill(d.kills, slip, d.cfg.Interval) {
			count = &s.crashed
		} else if isCausedByStall(s.stalls, slip, d.cfg.Interval) {
			s.missedInStall++
		}

		if slip.Scrapes == 0 {
			count.missed++
		} else {
			count.doubled++
		}
	}
}

// rejoinTime is how long a node may need to serve again after a stall has made it withdraw.
const rejoinTime = 10 * time.Second

// isCausedByStall reports whether one of the stalls explains slip. None explains a doubled slot.
func isCausedByStall(stalls []stall.Stall, slip testbed.Violation, interval time.Duration) bool {
	return slip.Scrapes == 0 && slices.ContainsFunc(stalls, func(s stall.Stall) bool {
		return s.Overlaps(slip.Slot.Add(-rejoinTime), slip.Slot.Add(interval))
	})
}

// isCausedByKill reports whether one of the kills explains slip: the killed node owned the target,
// and its peers had no time to detect the kill.
func isCausedByKill(kills []nodeExit, slip testbed.Violation, interval time.Duration) bool {
	return slices.ContainsFunc(kills, func(k nodeExit) bool {
		since := slip.Slot.Sub(k.at)
		return slices.Contains(slip.By, k.node) && since > -interval && since < interval+detectionWindow
	})
}

// isHeldByExitedNode reports whether the node that made scrape exited afterwards.
func isHeldByExitedNode(kills []nodeExit, scrape testbed.Scrape) bool {
	return slices.ContainsFunc(kills, func(k nodeExit) bool {
		return scrape.By == k.node && scrape.Time.Before(k.at)
	})
}

// rateWindow is the window of a rateMeter. It spans several scrape intervals to smooth the rate.
const rateWindow = 4 * time.Second

// A rateMeter computes the per-second rate of a counter.
type rateMeter struct{ readings []reading }

// A reading is a count at a time.
type reading struct {
	at    time.Time
	count float64
}

// perSecond records a reading and returns the rate over the window, or 0 if the readings are too
// close together. A decrease is a counter reset, and restarts the window.
func (r *rateMeter) perSecond(now time.Time, count float64) float64 {
	if n := len(r.readings); n > 0 && count < r.readings[n-1].count {
		r.readings = nil
	}

	for len(r.readings) > 1 && now.Sub(r.readings[1].at) >= rateWindow {
		r.readings = r.readings[1:]
	}
	r.readings = append(r.readings, reading{now, count})

	first := r.readings[0]
	if seconds := now.Sub(first.at).Seconds(); seconds >= 0.5 {
		return (count - first.count) / seconds
	}
	return 0
}
