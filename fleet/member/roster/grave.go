package roster

import (
	"slices"
	"time"
)

// How many lives are remembered beyond their time in the View, and for how
// long: about as long as a machine may sleep.
const (
	maxTombstones      = 4096
	tombstoneRetention = 24 * time.Hour
)

// A tombstone is a life that is over and no longer in the View. A node that slept
// meanwhile, or was cut off, still holds it for alive: what is over stays over.
type tombstone struct {
	Entry
	createdAt time.Time
}

// addTombstones remembers lives that View forgets. The oldest graves give way.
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

// applyTombstone returns the newest that is known of a life which View does not have,
// and of which e was said: that, or how it ended. The latter goes back among
// the lives for a while, so that who said e hears of it.
//
// The end that a node announced itself is certain. Others may have found it
// dead without reason, so that counts only if a later life has its name.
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

// hasSuccessor reports whether a later life has the name of e.
func (r *Roster) hasSuccessor(e *Entry) bool {
	follows := func(o *Entry) bool { return o.Name == e.Name && o.Instance > e.Instance && o.claimsName() }
	return follows(&r.self) || slices.ContainsFunc(r.listNamed(e.Name), func(l *peerState) bool { return follows(&l.Entry) })
}
