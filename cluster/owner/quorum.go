package owner

import (
	"slices"
	"sort"
	"time"
)

// A Quorum is the number of members that must serve before any key has an owner. The zero Quorum
// sets no minimum.
type Quorum struct {
	Size    int           // the minimum number of members; 0 or 1: no minimum
	Timeout time.Duration // the timeout after which fewer than Size members serve anyway; 0: never
}

// A sizeChange is an instant at which the number of serving members becomes count.
type sizeChange struct {
	at    time.Time
	count int
	since time.Time // when count fell below the quorum; zero: it always was
	below bool      // count is below the quorum
}

// WithQuorum returns v with the quorum q. The end of the quorum's timeout depends only on the
// members' windows, so all nodes with the same members compute the same time.
func (v View) WithQuorum(q Quorum) View {
	if q != v.quorum {
		v.applyQuorum(q)
	}
	return v
}

// applyQuorum sets the quorum, and derives the times that depend on it and on the members.
func (v *View) applyQuorum(q Quorum) {
	v.quorum = q
	v.sizeChanges = nil
	if q.Size > 1 {
		v.sizeChanges = findSizeChanges(v.members, q.Size)
	}

	v.dates = v.listDates()
}

// findSizeChanges returns the changes of the number of serving members, in ascending order, for a
// quorum of size. Overlapping incarnations of a node would count twice, but a well-formed View has
// none.
func findSizeChanges(members []Member, size int) []sizeChange {
	var changes []sizeChange
	for _, m := range members {
		// An empty window, such as a cancelled join, must not start the timeout.
		if !m.Until.IsZero() && !m.From.Before(m.Until) {
			continue
		}
		changes = append(changes, sizeChange{at: m.From, count: 1})
		if !m.Until.IsZero() {
			changes = append(changes, sizeChange{at: m.Until, count: -1})
		}
	}
	slices.SortStableFunc(changes, func(a, b sizeChange) int { return a.at.Compare(b.at) })

	merged := changes[:0]
	last := sizeChange{below: true}
	for i, e := range changes {
		last.at = e.at
		last.count += e.count
		if i+1 < len(changes) && changes[i+1].at.Equal(e.at) {
			continue // more changes at the same instant
		}

		switch {
		case last.count >= size:
			last.since = time.Time{}
			last.below = false
		case !last.below || last.since.IsZero():
			last.since = e.at
			last.below = true
		}
		merged = append(merged, last)
	}
	return merged
}

// Admits reports whether keys have owners at t: the quorum is met, or its timeout has expired.
func (v View) Admits(t time.Time) bool {
	if v.quorum.Size <= 1 {
		return true
	}

	since, below := v.findBelowSince(t)
	if !below {
		return true
	}
	return v.quorum.Timeout > 0 && !since.IsZero() && t.Sub(since) >= v.quorum.Timeout
}

// Below reports whether the cluster is below its quorum at t, and since when.
func (v View) Below(t time.Time) (since time.Time, below bool) {
	if v.quorum.Size <= 1 {
		return time.Time{}, false
	}
	return v.findBelowSince(t)
}

// findBelowSince implements Below.
func (v View) findBelowSince(t time.Time) (since time.Time, below bool) {
	next := sort.Search(len(v.sizeChanges), func(i int) bool { return v.sizeChanges[i].at.After(t) })
	if next == 0 {
		return time.Time{}, true
	}

	last := &v.sizeChanges[next-1]
	return last.since, last.below
}

// Size returns how many members serve at t.
func (v View) Size(t time.Time) int {
	n := 0
	for _, m := range v.members {
		if m.Serves(t) {
			n++
		}
	}
	return n
}
