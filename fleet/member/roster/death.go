package roster

import (
	"slices"
	"time"
)

// reportInterval is the minimum time between two batches of deaths. It is a little shorter than
// the regular tick. Tick alone sets no limit, because it also runs after each message.
const reportInterval = 200 * time.Millisecond

// storeLag is how long the samples of a scrape may be in memory only. The service of a dead node
// ends that much before its last proof of life, so that the new owners repeat these scrapes. Pulses
// and slots follow the same clock, so a pulse is usually sent while scrapes are running.
const storeLag = 250 * time.Millisecond

// markDown records a death and reports it: at once in a small cluster, otherwise with the next
// batch. The dead node receives the report too, so that it can refute it if it is alive.
func (r *Roster) markDown(now time.Time, l *peerState) {
	peers := r.listAlive(now)
	l.Down, l.DownAt = true, truncateMillis(l.lastClock.Add(-storeLag))
	r.changes++
	r.recordDeath(now, l, truncateMillis(l.lastClock))
	if len(peers) > maxSmallPeers {
		r.unreported = append(r.unreported, l)
		return
	}
	for _, p := range peers {
		r.sendEntries(p, []Entry{l.Entry})
	}
}

// reportDeaths sends all unreported deaths in one message to each peer that is not suspected.
// A suspected peer that is alive gets them through the comparison of digests.
func (r *Roster) reportDeaths(now time.Time) {
	if len(r.unreported) == 0 || now.Sub(r.reportedAt).Abs() < reportInterval {
		return
	}
	dead := slices.DeleteFunc(r.unreported, func(l *peerState) bool { return !l.Down })
	if r.unreported = nil; len(dead) == 0 {
		return
	}
	r.reportedAt = now
	entries := make([]Entry, len(dead))
	for i, l := range dead {
		entries[i] = l.Entry
	}
	// A message to a vanished host delays later messages until it times out. Each sender
	// therefore starts after its own name, and the dead nodes come last.
	for _, p := range r.orderByName(r.listAlive(now)) {
		if p.suspicion.since.IsZero() {
			r.sendEntries(p, entries)
		}
	}
	for _, l := range dead {
		r.sendEntries(l, []Entry{l.Entry})
	}
}

// sendEntries sends entries to a peer once. Several actions may share the slice.
func (r *Roster) sendEntries(to *peerState, entries []Entry) {
	r.queueAction(Action{Do: Send, Peer: to.Name, Addr: to.Addr, Entries: entries})
}
