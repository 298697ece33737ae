package demo

import (
	"slices"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/internal/testbed"
)

// A nodeExit is when a node was killed, or ended otherwise.
type nodeExit struct {
	node string
	at   time.Time
}

// detectionWindow is how long after a kill, beside one interval, slots of the killed
// node's targets may go wrong because of it: the others have to notice.
const detectionWindow = 5 * time.Second

// deliveryDelay is how long a scrape may take to arrive, and to be booked.
const deliveryDelay = 2 * time.Second

// collectState returns what there is to show now.
//
// A scrape that a target has answered and the receiver does not have is waiting,
// or it was in the hands of a node that has ended, or it is lost. It can only
// be waiting while a node says that it has a backlog, or does not say, or the
// receiver is down, or the scrape is younger than what scraping and delivering
// may take. Once the nodes have ended there is nothing left to wait for.
//
// The nodes are asked first: what they have delivered has then arrived.
func (d *demo) collectState() state {
	s := state{
		elapsed: time.Since(d.journal.started), interval: d.cfg.Interval,
		targets: d.cfg.Targets, series: d.bed.Fleet.Series(),
		nodes: d.pollNodes(), down: d.down, events: d.journal.listEvents(),
	}
	d.countSlots(&s)
	now := time.Now()
	settled := now.Add(-deliveryDelay)
	if d.closed {
		settled = now.Add(time.Hour)
	}
	verdict := testbed.Check(d.bed.Fleet, d.bed.Receiver, settled)
	report := d.bed.Receiver.Report()
	s.scraped, s.delivered, s.late = d.bed.Fleet.Answered(), report.Scrapes, report.Late
	s.lag, s.rate = report.LagP50, d.rate.perSecond(now, float64(report.Samples))
	ends := slices.Concat(d.kills, d.stops)
	missing := slices.DeleteFunc(verdict.Lost, func(scrape testbed.Scrape) bool {
		killed := isHeldByExitedNode(ends, scrape)
		if killed {
			s.killed++
		}
		return killed
	})
	waiting := d.down || slices.ContainsFunc(s.nodes, func(n nodeState) bool { return !n.gone && (!n.responds || n.backlog > 0) })
	if !waiting || d.closed {
		s.lost = int64(len(missing))
	}
	s.waiting = max(0, s.scraped-s.delivered-s.killed-s.lost)
	s.lines = d.lines.countLines(d.describeReaders(s.nodes, settled))
	return s
}

// catchUpTimeout is how long a node that was started again may take to read what was written
// meanwhile.
const catchUpTimeout = 10 * time.Second

// describeReaders returns which nodes read logs, as they said of themselves. What was written after
// settled may be on its way.
func (d *demo) describeReaders(states []nodeState, settled time.Time) map[string]readerState {
	all := map[string]readerState{}
	for i, n := range d.nodes {
		r := readerState{gone: !n.gone.IsZero(), due: settled}
		slow := n.leaving || time.Since(n.started) < catchUpTimeout // it delivers the rest, or catches up
		if s := states[i]; !d.closed && (slow || d.down || !s.responds || s.linesLate > deliveryDelay) {
			r.due = time.Unix(0, 0)
		}
		all[n.name] = r
	}
	return all
}

// pollNodes asks all nodes at the same time.
func (d *demo) pollNodes() []nodeState {
	states := make([]nodeState, len(d.nodes))
	var wg sync.WaitGroup
	for i, n := range d.nodes {
		wg.Go(func() { states[i] = n.pollState(d.client) })
	}
	wg.Wait()
	return states
}

// countSlots adds what the targets saw of their slots.
func (d *demo) countSlots(s *state) {
	before := d.slotCutoff
	if before.IsZero() {
		before = time.Now()
	}
	// A scrape counts once it is answered, which takes a moment.
	slots := testbed.CheckSlots(d.bed.Fleet, d.cfg.Interval, before.Add(-d.cfg.Interval/4))
	s.served, s.maxGap = slots.Served, slots.Hole
	for _, slip := range slots.Slips {
		count := &s.planned
		if isCausedByKill(d.kills, slip, d.cfg.Interval) {
			count = &s.crashed
		}
		if slip.Scrapes == 0 {
			count.missed++
		} else {
			count.doubled++
		}
	}
}

// isCausedByKill reports whether one of the kills explains slip: the target was the
// killed node's, and the others have not had the time to notice.
func isCausedByKill(kills []nodeExit, slip testbed.Slip, interval time.Duration) bool {
	return slices.ContainsFunc(kills, func(k nodeExit) bool {
		since := slip.Slot.Sub(k.at)
		return slices.Contains(slip.By, k.node) && since > -interval && since < interval+detectionWindow
	})
}

// isHeldByExitedNode reports whether the node that made scrape has ended afterwards.
func isHeldByExitedNode(kills []nodeExit, scrape testbed.Scrape) bool {
	return slices.ContainsFunc(kills, func(k nodeExit) bool {
		return scrape.By == k.node && scrape.Time.Before(k.at)
	})
}

// rateWindow is how far back a rate looks: some intervals of a target, so that
// the rhythm of the scrapes does not show.
const rateWindow = 4 * time.Second

// A rateMeter turns a count into one per second.
type rateMeter struct{ readings []reading }

// A reading is a count at a time.
type reading struct {
	at    time.Time
	count float64
}

// perSecond returns how fast the count has risen over the window; 0 if that is
// too short to say. A count that falls is that of another process, and begins
// anew.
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
