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
//   - Its successor by name, as peers of 0.6.0 do.
//   - Other processes with its own name.
const (
	// maxSmallPeers must be at least hashSuccessors. Up to it, lifelines grow with the square of the nodes.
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
)

// hashName returns the position of a name in the watch order. All builds must agree on it.
func hashName(name string) uint64 { return xxhash.Sum64String(name) }

// A watchList chooses the peers to which this node keeps a lifeline.
//
// Invariant: a peer in the table is in watched if and only if its watchedSince is set.
type watchList struct {
	cfg     *Config
	table   *table
	contact *contactLog
	ticks   *tickLog

	watched    []*peerState // sorted by name
	selection  validity     // of watched
	successors []*peerState // by hash; empty in a small cluster
	silencedAt time.Time    // when the successors were last all silent
}

// isLarge implements [Roster.IsLarge].
func (w *watchList) isLarge() bool { return len(w.successors) > 0 }

// updateWatched chooses the watched peers again if the membership has changed.
func (w *watchList) updateWatched(now time.Time) {
	if w.selection.isValid(w.table.changes, now) {
		return
	}

	peers := w.table.peers.listAlive(now)
	wideUntil := w.findWideWatchEnd(now)
	w.successors = nil
	if len(peers) > maxSmallPeers {
		w.successors = orderByHash(w.cfg.Name, peers)[:hashSuccessors]
	}

	w.selection = validity{changes: w.table.changes, until: wideUntil}
	for _, p := range peers {
		w.selection.until = minNonZeroTime(w.selection.until, p.Until)
	}

	selected := w.selectWatched(peers, !wideUntil.IsZero())
	w.watched = nil
	for _, p := range w.table.peers {
		if !selected[p] {
			p.watchedSince = time.Time{}
			continue
		}

		if p.watchedSince.IsZero() {
			p.watchedSince = now
			p.isProbed = true
		}
		p.isProbed = p.isProbed && !wideUntil.IsZero()
		w.watched = append(w.watched, p)
	}
}

// selectWatched returns the set of peers to watch. A wide watch covers a third of the cluster.
func (w *watchList) selectWatched(peers []*peerState, isWide bool) map[*peerState]bool {
	count := hashSuccessors
	if isWide {
		count += len(peers) / 3
	}

	var nextName string
	if byName := orderByName(w.cfg.Name, peers); len(byName) > 0 {
		nextName = byName[0].Name
	}

	selected := map[*peerState]bool{}
	for i, p := range orderByHash(w.cfg.Name, peers) {
		isByHash := len(peers) <= maxSmallPeers || i < count
		isByName := p.Name == nextName || p.Name == w.cfg.Name
		if isByHash || isByName {
			selected[p] = true
		}
	}
	return selected
}

// findWideWatchEnd returns the end of the current wide watch, or the zero time if there is none.
//
// If all successors by hash are silent or have just died, the nodes after them may have died too,
// and have no watcher left. An isolated node does not widen its watch: it would declare healthy peers dead
// even faster. A starved one could not afford the lifelines.
func (w *watchList) findWideWatchEnd(now time.Time) (end time.Time) {
	if now.Sub(w.contact.isolatedAt) < wideWatchDuration || w.ticks.isStrained(now) {
		return time.Time{}
	}
	if end := w.silencedAt.Add(wideWatchDuration); now.Before(end) {
		return end
	}

	recent := orderByHash(w.cfg.Name, slices.DeleteFunc(slices.Clone(w.table.peers), func(p *peerState) bool {
		return p.hasDeparted(now) && now.Sub(p.diedAt) >= wideWatchDuration
	}))
	if len(recent) < hashSuccessors {
		return time.Time{}
	}

	for _, p := range recent[:hashSuccessors] {
		if !p.Down {
			return time.Time{}
		}
		end = minNonZeroTime(end, p.diedAt.Add(wideWatchDuration))
	}
	return end
}

// detectSilence starts a wide watch if all successors by hash are silent. Waiting for their deaths
// would double the time until the nodes after them are found dead.
func (w *watchList) detectSilence(now time.Time) {
	if !w.isLarge() || now.Sub(w.silencedAt) < wideWatchDuration {
		return
	}
	isResponsive := func(p *peerState) bool { return now.Sub(maxTime(p.seenAt, p.watchedSince)) <= wideWatchSilence }
	if slices.ContainsFunc(w.successors, isResponsive) {
		return
	}

	w.silencedAt = now
	w.selection = validity{changes: -1}
	w.updateWatched(now)
}

// isSilent reports whether a watched peer has been silent for too long. A peer that a wide watch
// has added has a shorter timeout for its first pulse, but only once another peer has responded,
// because this node may be the one that is cut off.
func (w *watchList) isSilent(now time.Time, p *peerState) bool {
	if !p.isProbed || p.seenAt.After(p.watchedSince) || w.ticks.isStrained(now) {
		// A peer sends no pulses before it is watched, so earlier silence does not count.
		return now.Sub(maxTime(p.seenAt, p.watchedSince)) > w.ticks.stretch(now, w.cfg.Silence)
	}
	return now.Sub(p.watchedSince) > wideWatchSilence &&
		slices.ContainsFunc(w.watched, func(o *peerState) bool { return o.seenAt.After(p.watchedSince) })
}

// hasIntactLifeline reports whether the peer is watched, is not suspected and was seen recently.
func (w *watchList) hasIntactLifeline(p *peerState, now time.Time) bool {
	// With the defaults, half the timeout spans two pulses. A peer that another watcher has found silent has
	// missed more, so the report of its death is accepted.
	return p.hasLifeline(now, w.cfg.Silence/2)
}

func (p *peerState) hasLifeline(now time.Time, maxSilence time.Duration) bool {
	return !p.watchedSince.IsZero() && p.suspicion.since.IsZero() && now.Sub(p.seenAt) < maxSilence
}

// listWatchers returns the peers that watch this node, sorted by name. It leaves wide watches out.
func (w *watchList) listWatchers(now time.Time) []*peerState {
	peers := w.table.peers.listAlive(now)
	if len(peers) <= maxSmallPeers {
		return peers
	}

	byHash := orderByHash(w.cfg.Name, peers)[len(peers)-hashSuccessors:]

	var previousName string
	for _, p := range orderByName(w.cfg.Name, peers) {
		if p.Name != w.cfg.Name {
			previousName = p.Name
		}
	}

	return slices.DeleteFunc(peers, func(p *peerState) bool {
		isByName := p.Name == previousName || p.Name == w.cfg.Name
		return !isByName && !slices.Contains(byHash, p)
	})
}

// orderByHash returns a copy of peers in the cyclic order of hashes that starts after the name self.
func orderByHash(self string, peers []*peerState) []*peerState {
	list := slices.Clone(peers)
	first := hashName(self) + 1
	slices.SortFunc(list, func(a, b *peerState) int {
		if a.hash != b.hash {
			return cmp.Compare(a.hash-first, b.hash-first) // the subtraction wraps around
		}
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Instance, b.Instance))
	})
	return list
}

// orderByName returns a copy of peers, which are sorted by name, in the cyclic order that starts
// after the name self.
func orderByName(self string, peers []*peerState) []*peerState {
	first := max(slices.IndexFunc(peers, func(p *peerState) bool { return p.Name > self }), 0)
	return slices.Concat(peers[first:], peers[:first])
}
