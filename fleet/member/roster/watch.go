package roster

import (
	"cmp"
	"slices"
	"time"

	"github.com/cespare/xxhash/v2"
)

// In a small cluster, a node watches all its peers. In a large cluster it watches:
//
//   - Its successors in the order of the names' hashes. Hosts that fail together often have
//     adjacent names, and the hash gives each of them watchers elsewhere.
//   - Its successor by name. Released builds watch only successors by name, so in any mix of
//     builds a node is watched at least by its predecessor by name.
//   - Other processes with its own name.
const (
	maxSmallPeers = 15 // peers of a node in the largest small cluster

	// hashSuccessors is the number of peers that are watched by hash. If a third of 500 nodes
	// fail, the chance that one of them loses all these watchers is about 1 in 4,000.
	hashSuccessors = 12

	// wideWatchDuration is how long a node watches more peers after the silence or death of all its
	// successors by hash. It covers a second round of detection.
	wideWatchDuration = 10 * time.Second

	// wideWatchSilence is the silence of all successors that starts a wide watch. It is also the time
	// that the added peers get for their first pulse, which is sent at once.
	wideWatchSilence = 1250 * time.Millisecond

	// Released builds watch up to legacyMaxPeers peers, and beyond that legacySuccessors by name.
	legacyMaxPeers   = 32
	legacySuccessors = 8
)

// hashName returns the position of a name in the watch order. All builds must agree on it.
func hashName(name string) uint64 { return xxhash.Sum64String(name) }

// IsLarge reports whether the cluster had more than 16 nodes at the last Tick.
func (r *Roster) IsLarge() bool { return len(r.successors) > 0 }

// Watched returns the peers to which this node must keep a lifeline, sorted by name.
func (r *Roster) Watched() []Entry {
	list := make([]Entry, 0, len(r.watched))
	for _, l := range r.watched {
		list = append(list, l.Entry)
	}
	return list
}

// Watches reports whether Watched would return these processes at these addresses.
func (r *Roster) Watches(entries []Entry) bool {
	if len(entries) != len(r.watched) {
		return false
	}
	for i, l := range r.watched {
		if l.Instance != entries[i].Instance || l.Addr != entries[i].Addr {
			return false
		}
	}
	return true
}

// updateWatched chooses the watched peers again if the membership has changed.
func (r *Roster) updateWatched(now time.Time) {
	if r.selection.isValid(r.changes, now) {
		return
	}
	peers, wideUntil := r.listAlive(now), r.findWideWatchEnd(now)
	if r.successors = nil; len(peers) > maxSmallPeers {
		r.successors = r.orderByHash(peers)[:hashSuccessors]
	}
	r.selection, r.watched = validity{changes: r.changes, until: wideUntil}, nil
	selected := r.selectWatched(peers, !wideUntil.IsZero())
	for _, l := range peers {
		r.selection.until = minNonZeroTime(r.selection.until, l.Until)
	}
	for _, l := range r.peers {
		if !selected[l] {
			l.watchedSince = time.Time{}
			continue
		}
		if l.watchedSince.IsZero() {
			l.watchedSince, l.isProbed = now, true
		}
		l.isProbed = l.isProbed && !wideUntil.IsZero()
		r.watched = append(r.watched, l)
	}
}

// selectWatched returns the set of peers to watch. A wide watch covers a third of the cluster.
func (r *Roster) selectWatched(peers []*peerState, isWide bool) map[*peerState]bool {
	count, nextName := hashSuccessors, ""
	if isWide {
		count += len(peers) / 3
	}
	if byName := r.orderByName(peers); len(byName) > 0 {
		nextName = byName[0].Name
	}
	selected := map[*peerState]bool{}
	for i, l := range r.orderByHash(peers) {
		if len(peers) <= maxSmallPeers || i < count || l.Name == nextName || l.Name == r.cfg.Name {
			selected[l] = true
		}
	}
	return selected
}

// findWideWatchEnd returns the end of the current wide watch, or the zero time if there is none.
//
// If all successors by hash are silent or have just died, the nodes after them may have died too,
// and have no watcher left. An isolated node does not widen its watch: it would declare healthy peers dead
// even faster.
func (r *Roster) findWideWatchEnd(now time.Time) (end time.Time) {
	if now.Sub(r.contact.isolatedAt) < wideWatchDuration {
		return time.Time{}
	}
	if end := r.silencedAt.Add(wideWatchDuration); now.Before(end) {
		return end
	}
	recent := r.orderByHash(slices.DeleteFunc(slices.Clone(r.peers), func(l *peerState) bool {
		return l.hasDeparted(now) && now.Sub(l.diedAt) >= wideWatchDuration
	}))
	if len(recent) < hashSuccessors {
		return time.Time{}
	}
	for _, l := range recent[:hashSuccessors] {
		if !l.Down {
			return time.Time{}
		}
		end = minNonZeroTime(end, l.diedAt.Add(wideWatchDuration))
	}
	return end
}

// detectSilence starts a wide watch if all successors by hash are silent. Waiting for their deaths
// would double the time until those of the nodes after them are known.
func (r *Roster) detectSilence(now time.Time) {
	isResponsive := func(l *peerState) bool { return now.Sub(maxTime(l.seenAt, l.watchedSince)) <= wideWatchSilence }
	if len(r.successors) > 0 && now.Sub(r.silencedAt) >= wideWatchDuration && !slices.ContainsFunc(r.successors, isResponsive) {
		r.silencedAt, r.selection = now, validity{changes: -1}
		r.updateWatched(now)
	}
}

// isSilent reports whether a watched peer has been silent for too long. A peer that a wide watch
// has added has a shorter timeout for its first pulse, but only once another peer has responded,
// because this node may be the one that is cut off.
func (r *Roster) isSilent(now time.Time, l *peerState) bool {
	if !l.isProbed || l.seenAt.After(l.watchedSince) {
		return now.Sub(maxTime(l.seenAt, l.watchedSince)) > r.cfg.Silence
	}
	return now.Sub(l.watchedSince) > wideWatchSilence && slices.ContainsFunc(r.watched, func(o *peerState) bool { return o.seenAt.After(l.watchedSince) })
}

// listWatchers returns the peers that watch this node if they run this build or a released one,
// sorted by name. It leaves wide watches out.
func (r *Roster) listWatchers(now time.Time) []*peerState {
	peers := r.listAlive(now)
	if len(peers) <= legacyMaxPeers {
		return peers
	}
	byHash := r.orderByHash(peers)[len(peers)-hashSuccessors:]
	byName := r.orderByName(peers)[len(peers)-legacySuccessors:]
	// The processes with this node's name watch it too.
	watchers := slices.Concat(byHash, byName, r.listNamed(r.cfg.Name))
	return slices.DeleteFunc(peers, func(l *peerState) bool { return !slices.Contains(watchers, l) })
}

// orderByHash returns a copy of peers in the cyclic order of hashes that starts after this node.
func (r *Roster) orderByHash(peers []*peerState) []*peerState {
	list, first := slices.Clone(peers), hashName(r.cfg.Name)+1
	slices.SortFunc(list, func(a, b *peerState) int {
		if a.hash != b.hash {
			return cmp.Compare(a.hash-first, b.hash-first) // the subtraction wraps around
		}
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Instance, b.Instance))
	})
	return list
}

// orderByName returns a copy of peers, which are sorted by name, in the cyclic order that starts
// after this node.
func (r *Roster) orderByName(peers []*peerState) []*peerState {
	first := max(slices.IndexFunc(peers, func(l *peerState) bool { return l.Name > r.cfg.Name }), 0)
	return slices.Concat(peers[first:], peers[:first])
}
