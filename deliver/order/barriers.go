package order

import (
	"slices"
	"time"

	"github.com/divvy-collector/divvy/cluster/owner"
)

// A new owner holds its first samples of a target for 5 s, unless the old owner reports that they
// cannot overtake its last ones. Barriers at shorter distances therefore separate the two, however
// long the last scrape takes. They lie on a grid that all nodes share, so that the nodes deliver
// the records between two barriers in parallel.
const (
	barrierStep = 4 * time.Second
	barrierSpan = 64 * time.Second // after a change; longer than the scrapes that cross it

	// A hold also ends when the target moves again, which may be one short interval after a change.
	// Each barrier costs a round of messages, so a node without such intervals omits the fine
	// barriers.
	fineStep      = time.Second
	fineSpan      = 10 * time.Second
	shortInterval = 10 * time.Second // exclusive upper bound

	// maxClockSkew is how far the clock of a new owner may be behind. A larger margin delays IsOrdered, and
	// so prolongs the hold.
	maxClockSkew = 500 * time.Millisecond

	// noticeTime is the time within which a node learns of a change; it exceeds the 3 s to detect a failed host.
	noticeTime = 4 * time.Second

	// lateStart is the time after a change until which a busy node may begin the last scrape of a target.
	lateStart = 10 * time.Second

	maxViewGap = 2 * time.Second // too short for a change and its reversal

	// knownAfter is the age of a head at which the peers have received two messages about it.
	knownAfter = behindAfter + heartbeat + time.Second
)

// Barriers places the barriers of one queue. The zero value is ready to use.
type Barriers struct {
	// MinInterval is the shortest scrape interval of the shared targets; 0: it is not known.
	MinInterval time.Duration

	view          owner.View
	seen          time.Time   // when view was last known to be current
	scheduled     []time.Time // effective times of future ownership changes
	change        time.Time   // the latest change so far
	lastScheduled time.Time   // the latest announced change, which is a barrier on all nodes
	last          time.Time   // the latest barrier
	moved         time.Time   // the latest write time of a record whose source may have moved
}

// SetView records the view of the cluster. It must be called before Next whenever the view has
// changed. It should be called immediately: a change without an effective time becomes a barrier at
// now, and nodes whose barriers differ deliver one after the other.
func (b *Barriers) SetView(view owner.View, now time.Time) {
	b.applyDueChanges(now)

	// The change may have taken effect already, for example after a crash. A caller that has not
	// checked the view recently may also have missed a change and its reversal.
	if now.Sub(b.seen) > maxViewGap || !hasSameOwners(view, b.view, now) {
		b.change = now
	}

	b.view = view
	b.seen = now
	b.scheduled = view.EffectiveTimes(now, now.AddDate(1, 0, 0))
}

// Confirm records that the view is still current. After a pause, peers may have taken over nevertheless.
func (b *Barriers) Confirm(now time.Time) {
	if now.Sub(b.seen) > noticeTime {
		b.moved = now
	}
	b.seen = now
}

// RecordWrite records that a sample with the given timestamp is written now. A scrape may cross a change.
func (b *Barriers) RecordWrite(timestamp, now time.Time) {
	b.applyDueChanges(now)
	if timestamp.Sub(b.change) < lateStart && now.Sub(b.change) <= barrierSpan {
		b.moved = now
	}
}

// hasSameOwners reports whether two views agree on all owners at now. They may differ in changes
// that are only announced.
func hasSameOwners(a, b owner.View, now time.Time) bool {
	listServing := func(v owner.View) []owner.Member {
		return slices.DeleteFunc(slices.Clone(v.Members()), func(m owner.Member) bool { return !m.Serves(now) })
	}
	listLoans := func(v owner.View) []owner.Loan {
		return slices.DeleteFunc(v.Loans(), func(l owner.Loan) bool { return !l.Counts(now) })
	}

	isSameMember := func(x, y owner.Member) bool { return x.Name == y.Name && x.From.Equal(y.From) }
	isSameLoan := func(x, y owner.Loan) bool { return x.Token() == y.Token() && x.Holder == y.Holder }

	if a.Rules(now) != b.Rules(now) || a.Admits(now) != b.Admits(now) {
		return false
	}
	return slices.EqualFunc(listServing(a), listServing(b), isSameMember) &&
		slices.EqualFunc(listLoans(a), listLoans(b), isSameLoan)
}

// Next returns the barrier of a record that is written now, or the zero time if it needs none.
func (b *Barriers) Next(now time.Time) time.Time {
	b.applyDueChanges(now)
	if b.change.IsZero() {
		return time.Time{}
	}
	b.seen = now

	barrier := latest(b.change, b.findGridPoint(now, barrierStep, barrierSpan))
	if b.MinInterval < shortInterval {
		barrier = latest(barrier, b.findGridPoint(now, fineStep, fineSpan))
	}

	// A barrier also holds back all later records of its queue, so only the first one needs it.
	if !barrier.After(b.last) {
		return time.Time{}
	}
	b.last = barrier
	return barrier
}

// findGridPoint returns the latest multiple of step that is at most span after the change.
func (b *Barriers) findGridPoint(now time.Time, step, span time.Duration) time.Time {
	if end := b.change.Add(span); end.Before(now) {
		return end.Truncate(step)
	}
	return now.Truncate(step)
}

// IsOrdered reports whether the samples that a target's new owner writes from now on will wait for
// a record with the given write time, in a queue with the given head.
func (b *Barriers) IsOrdered(written, head, now time.Time) bool {
	b.applyDueChanges(now)

	// The new owner places its barriers by its own clock, which may be behind.
	slowest := now.Add(-maxClockSkew)
	hasGridBarrier := slowest.Truncate(barrierStep).After(written)
	hasChangeBarrier := b.lastScheduled.After(written) && !b.lastScheduled.After(slowest)
	separated := hasGridBarrier || hasChangeBarrier

	// A queue that catches up stops announcing its head at the age of behindAfter.
	announced := !head.IsZero() && now.Sub(head) >= knownAfter && now.Sub(written) >= behindAfter
	return separated && announced
}

// IsSettled reports whether no barrier is at or after a write time, and none is due before the peers
// could receive a head. No peer then has to wait for a record with that time.
func (b *Barriers) IsSettled(written, now time.Time) bool {
	b.applyDueChanges(now)
	return !b.isChangeNear(now) && written.After(b.change.Add(barrierSpan))
}

// FindChange returns the latest change, and whether all records from head on are of sources that stay here.
func (b *Barriers) FindChange(head, now time.Time) (change time.Time, isUnmoved bool) {
	b.applyDueChanges(now)
	return b.change, !b.isChangeNear(now) && head.After(latest(b.change, b.moved))
}

func (b *Barriers) isChangeNear(now time.Time) bool {
	return len(b.scheduled) > 0 && b.scheduled[0].Sub(now) <= knownAfter
}

// Repeat makes Next return the latest barrier again, because its record was not stored.
func (b *Barriers) Repeat() { b.last = time.Time{} }

func (b *Barriers) applyDueChanges(now time.Time) {
	for len(b.scheduled) > 0 && !b.scheduled[0].After(now) {
		b.change = b.scheduled[0]
		b.lastScheduled = b.scheduled[0]
		b.scheduled = b.scheduled[1:]
	}
}
