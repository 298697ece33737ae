package simulate

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/cluster/owner"
)

// start is the wall-clock time at which every simulation starts. The value is arbitrary, but
// determines which slots fall near an event.
var start = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

// minGap is the minimum time before the next slot at which a successor still scrapes a missed slot.
const minGap = 250 * time.Millisecond

// maxEventTime limits Event.At.
const maxEventTime = 24 * time.Hour

// A simulation holds the incarnations of the nodes and the sequence of Views.
//
//	views      |── view 0 ──|── view 1 ──|── view 2 ──►
//	           start        announcement, or a death is detected
//
// All live nodes have the same View at any time: announcements arrive well before their effective
// times, and all nodes detect a death at about the same time.
type simulation struct {
	cfg          *Config
	incarnations []*incarnation
	views        []viewVersion
	settled      []time.Time // when each event is complete
}

// An incarnation is a node from a join until it leaves or dies.
type incarnation struct {
	owner.Member           // as announced
	diedAt       time.Time // zero: it did not die
	cause        int       // index of the event that killed it
}

// A viewVersion is the View that all nodes have from a given time.
type viewVersion struct {
	at   time.Time
	view owner.View
}

// A memberUpdate is a member's new serving period, with the time at which it reaches all nodes.
type memberUpdate struct {
	at          time.Time
	incarnation *incarnation
	window      owner.Member
}

// newSimulation applies the events. It fails if any of them is impossible.
func newSimulation(cfg *Config) (*simulation, error) {
	sim := &simulation{cfg: cfg}
	var updates []memberUpdate
	for _, n := range cfg.Nodes {
		inc := &incarnation{Member: cfg.newMember(n, time.Time{})}
		sim.incarnations = append(sim.incarnations, inc)
		updates = append(updates, memberUpdate{start, inc, inc.Member})
	}

	var errs []error
	for i, e := range cfg.Events {
		update, err := sim.applyEvent(i, e)
		if err != nil {
			errs = append(errs, fmt.Errorf("event %q: %w", fmt.Sprintf("%s:%s %s", e.At, e.Do, e.Node), err))
			continue
		}
		updates = append(updates, update)
	}
	if err := errors.Join(errs...); err != nil {
		return nil, err
	}

	sim.buildViews(updates)
	return sim, nil
}

// applyEvent applies the i-th event and returns the resulting update.
func (sim *simulation) applyEvent(i int, e Event) (memberUpdate, error) {
	at := start.Add(e.At)
	inc := sim.findLiveNode(e.Node, at)
	switch {
	case e.At < 0:
		return memberUpdate{}, errors.New("occurs before the start")
	case e.At > maxEventTime:
		return memberUpdate{}, fmt.Errorf("occurs more than %s after the start", maxEventTime)
	case e.Do == Join && inc != nil:
		return memberUpdate{}, fmt.Errorf("%s is already a member", e.Node)
	case e.Do != Join && inc == nil:
		return memberUpdate{}, fmt.Errorf("%s is not a member", e.Node)
	case e.Do == Leave && !inc.Until.IsZero():
		return memberUpdate{}, fmt.Errorf("%s is leaving already", e.Node)
	}

	t := sim.cfg.Timings
	switch e.Do {
	case Join:
		from := at.Add(sim.leadTime(nil, at))
		inc = &incarnation{Member: sim.cfg.newMember(sim.cfg.findNode(e.Node), from)}
		sim.incarnations = append(sim.incarnations, inc)
		return sim.recordSettled(inc.From, memberUpdate{at, inc, inc.Member}), nil
	case Leave:
		inc.Until = at.Add(sim.leadTime(inc, at))
		if inc.From.After(at) {
			inc.Until = inc.From // it leaves before it starts to serve
		}
		return sim.recordSettled(inc.Until, memberUpdate{at, inc, inc.Member}), nil
	case Kill:
		return sim.applyDeath(inc, i, at, t.Killed), nil
	case Vanish:
		return sim.applyDeath(inc, i, at, t.Vanished), nil
	}
	return memberUpdate{}, fmt.Errorf("%q is not one of join, leave, kill, vanish, restart", e.Do)
}

// applyDeath ends an incarnation immediately. Its peers detect the death after delay, and then use
// its last proof of life as its end time.
func (sim *simulation) applyDeath(inc *incarnation, event int, at time.Time, delay time.Duration) memberUpdate {
	inc.diedAt = at
	inc.cause = event

	window := inc.Member
	if end := at.Add(-sim.cfg.Timings.Proof); window.Until.IsZero() || end.Before(window.Until) {
		window.Until = end
	}

	detectedAt := at.Add(delay)
	return sim.recordSettled(detectedAt, memberUpdate{detectedAt, inc, window})
}

// recordSettled records when the current event is complete, and returns update.
func (sim *simulation) recordSettled(at time.Time, update memberUpdate) memberUpdate {
	sim.settled = append(sim.settled, at)
	return update
}

// leadTime returns how far ahead self announces a change. It is 0 for a node without peers.
func (sim *simulation) leadTime(self *incarnation, at time.Time) time.Duration {
	if sim.hasLivePeers(self, at) {
		return sim.cfg.Timings.Lead
	}
	return 0
}

// hasLivePeers reports whether any incarnation other than self is alive at the given time.
func (sim *simulation) hasLivePeers(self *incarnation, at time.Time) bool {
	return slices.ContainsFunc(sim.incarnations, func(inc *incarnation) bool { return inc != self && inc.isAlive(at) })
}

// findLiveNode returns the incarnation of a node that is alive at the given time, or nil.
func (sim *simulation) findLiveNode(name string, at time.Time) *incarnation {
	for _, inc := range sim.incarnations {
		if inc.Name == name && inc.isAlive(at) {
			return inc
		}
	}
	return nil
}

// isAlive reports whether the process has neither died nor left by the given time.
func (i *incarnation) isAlive(at time.Time) bool {
	hasDied := !i.diedAt.IsZero() && !at.Before(i.diedAt)
	hasLeft := !i.Until.IsZero() && !at.Before(i.Until)
	return !hasDied && !hasLeft
}

// buildViews builds the sequence of Views from the updates.
func (sim *simulation) buildViews(updates []memberUpdate) {
	slices.SortStableFunc(updates, func(a, b memberUpdate) int { return a.at.Compare(b.at) })

	var view owner.View
	known := map[*incarnation]owner.Member{}
	for i, update := range updates {
		known[update.incarnation] = update.window
		if i+1 < len(updates) && updates[i+1].at.Equal(update.at) {
			continue // simultaneous updates make one View
		}

		var members []owner.Member
		for _, inc := range sim.incarnations {
			m, ok := known[inc]
			everServes := m.Until.IsZero() || m.From.Before(m.Until)
			if ok && everServes {
				members = append(members, m)
			}
		}

		view = view.With(members...).WithLoans(sim.cfg.Loans)
		sim.views = append(sim.views, viewVersion{update.at, view})
	}
}

// findIncarnation returns the incarnation of a member of a View.
func (sim *simulation) findIncarnation(m owner.Member) *incarnation {
	i := slices.IndexFunc(sim.incarnations, func(inc *incarnation) bool {
		return inc.Name == m.Name && inc.From.Equal(m.From)
	})
	if i < 0 {
		panic("BUG: a View has a member without an incarnation")
	}
	return sim.incarnations[i]
}

// findViewIndex returns the index of the View in effect at the given time.
func (sim *simulation) findViewIndex(at time.Time) int {
	i, found := slices.BinarySearchFunc(sim.views, at, func(e viewVersion, at time.Time) int { return e.at.Compare(at) })
	if !found {
		i--
	}
	return max(i, 0)
}

// A timeRange is a period that includes both of its ends.
type timeRange struct{ from, to time.Time }

// listAffectedRanges returns the sorted, disjoint periods in which slots can be late, missed or
// doubled: around each event, and while no node serves.
func (sim *simulation) listAffectedRanges() []timeRange {
	var list []timeRange
	for i, e := range sim.cfg.Events {
		from := start.Add(e.At - sim.cfg.Timings.Proof)
		list = append(list, timeRange{from, sim.nextServedTime(sim.settled[i])})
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

// nextServedTime returns the first time, not before at, at which any node serves. It returns at if
// there is none.
func (sim *simulation) nextServedTime(at time.Time) time.Time {
	var next time.Time
	for _, inc := range sim.incarnations {
		if !inc.From.After(at) {
			if inc.isAlive(at) {
				return at
			}
			continue
		}

		if next.IsZero() || inc.From.Before(next) {
			next = inc.From
		}
	}

	if next.IsZero() {
		return at
	}
	return next
}
