package roster

import (
	"slices"
	"time"
)

// Limits for tombstones. The retention is about as long as a machine may be suspended.
const (
	maxTombstones      = 4096
	tombstoneRetention = 24 * time.Hour
)

// A tombstone records an incarnation that has ended and was removed from the View. It prevents a
// node that was suspended or partitioned meanwhile from reviving the incarnation.
type tombstone struct {
	Entry
	createdAt time.Time
}

// addTombstones adds tombstones for ended, and drops the oldest ones that exceed the limits.
func (r *Roster) addTombstones(now time.Time, ended []*peerState) {
	for _, l := range ended {
		r.tombstones = append(r.tombstones, tombstone{Entry: l.Entry, createdAt: now})
	}
	r.tombstones = slices.Delete(r.tombstones, 0, max(len(r.tombstones)-maxTombstones, 0))
	old := 0
	for old < len(r.tombstones) && now.Sub(r.tombstones[old].createdAt) > tombstoneRetention {
		old++
	}
	r.tombstones = slices.Delete(r.tombstones, 0, old)
}

// applyTombstone returns the entry to insert for an incarnation that is not in the View: e, or its
// tombstone if that is newer. Inserting the tombstone propagates the end to the sender of e.
//
// An end that the node announced itself is certain. A death may be false, so it counts only if a
// later incarnation has the name.
func (r *Roster) applyTombstone(e Entry) Entry {
	i := slices.IndexFunc(r.tombstones, func(g tombstone) bool { return g.Instance == e.Instance && g.Name == e.Name })
	if i < 0 {
		return e
	}
	g := r.tombstones[i].Entry
	r.tombstones = slices.Delete(r.tombstones, i, i+1)
	g.mergeExtensions(&e)
	e.mergeExtensions(&g)
	if g.supersedes(&e) && (!g.Until.IsZero() || r.hasSuccessor(&g)) {
		return g
	}
	return e
}

// hasSuccessor reports whether a later incarnation claims the name of e.
func (r *Roster) hasSuccessor(e *Entry) bool {
	follows := func(o *Entry) bool { return o.Name == e.Name && o.Instance > e.Instance && o.claimsName() }
	return follows(&r.self) || slices.ContainsFunc(r.listNamed(e.Name), func(l *peerState) bool { return follows(&l.Entry) })
}
