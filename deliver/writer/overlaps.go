package writer

import (
	"cmp"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/cluster/owner"
)

const (
	// suspectedSplit is how long a dead peer is assumed to be on the other side of a split. Its death is
	// a problem for as long, so a second writer cannot hide behind a healthy status.
	suspectedSplit = accounting.LossPeriod

	// The sides date a split by different pulses, and learn of its repair at different times.
	overlapLead = time.Second
	overlapTail = 10 * time.Second

	// maxOverlaps covers a split of a large cluster, which gives one for each peer.
	maxOverlaps = 1024
)

// An overlap is a period in which this node and a peer may have scraped the same slots.
type overlap struct {
	peer        string
	from, until time.Time
}

// An overlapLog tells doubled scrapes from the samples of a second writer. A planned change doubles no
// scrape, so an overlap shows as a View that changes the past. The zero value is ready to use.
type overlapLog struct {
	view     owner.View
	overlaps []overlap
}

// setView records the overlaps that a new View reveals to the node self.
func (l *overlapLog) setView(view owner.View, self string, now time.Time) {
	before := l.view.Members()
	l.view = view

	own := slices.IndexFunc(before, func(m owner.Member) bool { return m.Name == self && !m.Peer && m.Serves(now) })
	if own < 0 {
		return
	}

	for _, m := range view.Members() {
		i, wasKnown := slices.BinarySearchFunc(before, m, compareWindows)
		hasEndedEarly := wasKnown && before[i].Serves(now) && !m.Serves(now)

		switch {
		case m.Name == self && hasEndedEarly: // peers have made up for its last scrapes before a pause
			l.overlaps = append(l.overlaps, overlap{self, m.Until.Add(-overlapLead), now})
		case m.Name == self:
		case !wasKnown:
			l.addNewMember(m, before[own].From, now)
		case hasEndedEarly:
			l.overlaps = append(l.overlaps, overlap{m.Name, m.Until.Add(-overlapLead), now.Add(suspectedSplit)})
		case !before[i].Serves(now) && m.Serves(now):
			l.confirmSplit(m.Name, before[i].Until, now)
		}
	}
	l.overlaps = l.overlaps[max(0, len(l.overlaps)-maxOverlaps):]
}

// compareWindows orders members as in a View.
func compareWindows(a, b owner.Member) int {
	return cmp.Or(cmp.Compare(a.Name, b.Name), a.From.Compare(b.From))
}

// addNewMember records a window that was not known. ownFrom is the start of this node's window.
func (l *overlapLog) addNewMember(m owner.Member, ownFrom, now time.Time) {
	switch {
	case m.Foreign: // the windows of other software have no start
		l.endOverlaps(m.Name, now.Add(overlapTail))
		return
	case !m.Serves(now): // it joins again, as after a restart or a pause, and that doubles nothing
		l.endOverlaps(m.Name, now)
		return
	}

	// After a long split the View has dropped the peer, whose death is the start.
	from := slices.MaxFunc([]time.Time{m.From, ownFrom}, time.Time.Compare)
	for _, o := range l.overlaps {
		if o.peer == m.Name && o.from.After(from) {
			from = o.from
		}
	}
	l.confirmSplit(m.Name, from, now)
}

// confirmSplit records that a peer has served since from, unknown to this node.
func (l *overlapLog) confirmSplit(peer string, from, now time.Time) {
	l.endOverlaps(peer, now)
	l.overlaps = append(l.overlaps, overlap{peer, from.Add(-overlapLead), now.Add(overlapTail)})
}

// endOverlaps makes the overlaps with a peer that is in contact again last no longer than end.
func (l *overlapLog) endOverlaps(peer string, end time.Time) {
	for i, o := range l.overlaps {
		if o.peer == peer && o.until.After(end) {
			l.overlaps[i].until = end
		}
	}
}

// contains reports whether t is in an overlap.
func (l *overlapLog) contains(t time.Time) bool {
	return slices.ContainsFunc(l.overlaps, func(o overlap) bool { return !t.Before(o.from) && t.Before(o.until) })
}

// MayBeDoubled reports whether a peer may have made and sent this node's scrapes of the time t.
func (e *Endpoint) MayBeDoubled(t time.Time) bool {
	s := &e.sets[0].stamper
	s.followView()

	s.mu.Lock()
	defer s.mu.Unlock()
	return s.overlaps.contains(t)
}
