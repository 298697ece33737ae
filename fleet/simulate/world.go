package simulate

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/fleet/owner"
)

// start is when a simulation begins. Slots are instants of the wall clock, so it
// has to be some time; which one decides what slots fall next to an event.
var start = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

// minGap is how far the next slot must be for an heir to catch up the one
// before it.
const minGap = 250 * time.Millisecond

// maxEventTime is how late an event may be.
const maxEventTime = 24 * time.Hour

// A simulation is the lives of nodes and what is known of them when.
//
//	editions   |── view 0 ──|── view 1 ──|── view 2 ──►
//	           start        announcement, or a death is known
//
// Every living node has the edition of the moment: announcements arrive well
// before their dates, and a death is known to all at about the same time.
type simulation struct {
	cfg          *Config
	incarnations []*incarnation
	views        []viewVersion
	settled      []time.Time // when each event is over
}

// An incarnation is a node from a join to its end.
type incarnation struct {
	owner.Member           // as announced
	diedAt       time.Time // when it died; zero: it did not
	cause        int       // index of the event that it died by
}

// A viewVersion is what every node knows from some time on.
type viewVersion struct {
	at   time.Time
	view owner.View
}

// A memberUpdate is a member's window, and when everybody knows it.
type memberUpdate struct {
	at          time.Time
	incarnation *incarnation
	window      owner.Member
}

// newSimulation plays the events. It refuses those that cannot happen.
func newSimulation(cfg *Config) (*simulation, error) {
	w := &simulation{cfg: cfg}
	var updates []memberUpdate
	for _, n := range cfg.Nodes {
		l := &incarnation{Member: cfg.newMember(n, time.Time{})}
		w.incarnations = append(w.incarnations, l)
		updates = append(updates, memberUpdate{start, l, l.Member})
	}
	var errs []error
	for i, e := range cfg.Events {
		update, err := w.applyEvent(i, e)
		if err != nil {
			errs = append(errs, fmt.Errorf("event %q: %w", fmt.Sprintf("%s:%s %s", e.At, e.Do, e.Node), err))
			continue
		}
		updates = append(updates, update)
	}
	if err := errors.Join(errs...); err != nil {
		return nil, err
	}
	w.buildViews(updates)
	return w, nil
}

// applyEvent does one event and returns what becomes known by it.
func (w *simulation) applyEvent(i int, e Event) (memberUpdate, error) {
	at := start.Add(e.At)
	l := w.findLiveNode(e.Node, at)
	switch {
	case e.At < 0:
		return memberUpdate{}, errors.New("lies before the start")
	case e.At > maxEventTime:
		return memberUpdate{}, fmt.Errorf("lies more than %s after the start", maxEventTime)
	case e.Do == Join && l != nil:
		return memberUpdate{}, fmt.Errorf("%s is there already", e.Node)
	case e.Do != Join && l == nil:
		return memberUpdate{}, fmt.Errorf("%s is not there", e.Node)
	case e.Do == Leave && !l.Until.IsZero():
		return memberUpdate{}, fmt.Errorf("%s is leaving already", e.Node)
	}
	t := w.cfg.Timings
	switch e.Do {
	case Join:
		l = &incarnation{Member: w.cfg.newMember(w.cfg.findNode(e.Node), at.Add(w.leadTime(nil, at)))}
		w.incarnations = append(w.incarnations, l)
		return w.recordSettled(l.From, memberUpdate{at, l, l.Member}), nil
	case Leave:
		if l.Until = at.Add(w.leadTime(l, at)); l.From.After(at) {
			l.Until = l.From // it has not begun, and will not
		}
		return w.recordSettled(l.Until, memberUpdate{at, l, l.Member}), nil
	case Kill:
		return w.applyDeath(l, i, at, t.Killed), nil
	case Vanish:
		return w.applyDeath(l, i, at, t.Vanished), nil
	}
	return memberUpdate{}, fmt.Errorf("%q is none of join, leave, kill, vanish, restart", e.Do)
}

// applyDeath ends a life at once. Others know after a while, and then take the last
// proof of life for its end.
func (w *simulation) applyDeath(l *incarnation, event int, at time.Time, delay time.Duration) memberUpdate {
	l.diedAt, l.cause = at, event
	window := l.Member
	if end := at.Add(-w.cfg.Timings.Proof); window.Until.IsZero() || end.Before(window.Until) {
		window.Until = end
	}
	return w.recordSettled(at.Add(delay), memberUpdate{at.Add(delay), l, window})
}

// recordSettled notes when the event that led to f is over.
func (w *simulation) recordSettled(at time.Time, update memberUpdate) memberUpdate {
	w.settled = append(w.settled, at)
	return update
}

// leadTime returns how far ahead self announces a date at at: not at all if nobody
// else takes part.
func (w *simulation) leadTime(self *incarnation, at time.Time) time.Duration {
	if w.hasLivePeers(self, at) {
		return w.cfg.Timings.Lead
	}
	return 0
}

// hasLivePeers reports whether anybody lives at at, but for self.
func (w *simulation) hasLivePeers(self *incarnation, at time.Time) bool {
	return slices.ContainsFunc(w.incarnations, func(l *incarnation) bool { return l != self && l.isAlive(at) })
}

// findLiveNode returns the life that a node leads at at, or nil.
func (w *simulation) findLiveNode(name string, at time.Time) *incarnation {
	for _, l := range w.incarnations {
		if l.Name == name && l.isAlive(at) {
			return l
		}
	}
	return nil
}

// isAlive reports whether the life's process is there at at.
func (l *incarnation) isAlive(at time.Time) bool {
	return (l.diedAt.IsZero() || at.Before(l.diedAt)) && (l.Until.IsZero() || at.Before(l.Until))
}

// buildViews makes the editions of what becomes known.
func (w *simulation) buildViews(updates []memberUpdate) {
	slices.SortStableFunc(updates, func(a, b memberUpdate) int { return a.at.Compare(b.at) })
	var view owner.View
	known := map[*incarnation]owner.Member{}
	for i, update := range updates {
		known[update.incarnation] = update.window
		if i+1 < len(updates) && updates[i+1].at.Equal(update.at) {
			continue
		}
		var members []owner.Member
		for _, l := range w.incarnations {
			if m, ok := known[l]; ok && (m.Until.IsZero() || m.From.Before(m.Until)) {
				members = append(members, m)
			}
		}
		view = view.With(members...).WithLoans(w.cfg.Loans)
		w.views = append(w.views, viewVersion{update.at, view})
	}
}

// findIncarnation returns the life of a member of a View.
func (w *simulation) findIncarnation(m owner.Member) *incarnation {
	i := slices.IndexFunc(w.incarnations, func(l *incarnation) bool { return l.Name == m.Name && l.From.Equal(m.From) })
	if i < 0 {
		panic("BUG: a View has a member that never lived")
	}
	return w.incarnations[i]
}

// findViewIndex returns the index of the edition of a moment.
func (w *simulation) findViewIndex(at time.Time) int {
	i, found := slices.BinarySearchFunc(w.views, at, func(e viewVersion, at time.Time) int { return e.at.Compare(at) })
	if !found {
		i--
	}
	return max(i, 0)
}

// A timeRange is a stretch of time in which slots can go wrong.
type timeRange struct{ from, to time.Time }

// listAffectedRanges returns when slots can go wrong, in order and apart from each other:
// around each event, and while nobody serves.
func (w *simulation) listAffectedRanges() []timeRange {
	var list []timeRange
	for i, e := range w.cfg.Events {
		from := start.Add(e.At - w.cfg.Timings.Proof)
		list = append(list, timeRange{from, w.nextServedTime(w.settled[i])})
	}
	slices.SortFunc(list, func(a, b timeRange) int { return a.from.Compare(b.from) })
	merged := list[:0]
	for _, s := range list {
		if n := len(merged); n > 0 && !s.from.After(merged[n-1].to) {
			if s.to.After(merged[n-1].to) {
				merged[n-1].to = s.to
			}
			continue
		}
		merged = append(merged, s)
	}
	return merged
}

// nextServedTime returns the first time from at on at which anybody serves; at itself
// if nobody ever does.
func (w *simulation) nextServedTime(at time.Time) time.Time {
	var next time.Time
	for _, l := range w.incarnations {
		switch {
		case l.From.After(at) && (next.IsZero() || l.From.Before(next)):
			next = l.From
		case !l.From.After(at) && l.isAlive(at):
			return at
		}
	}
	if next.IsZero() {
		return at
	}
	return next
}
