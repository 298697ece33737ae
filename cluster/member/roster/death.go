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

// A deathLog marks peers down, and reports their deaths to the cluster and to the caller of the roster.
type deathLog struct {
	cfg    *Config
	table  *table
	outbox *outbox

	unreported []*peerState // found dead by this node, and waiting for the next batch
	reportedAt time.Time    // when the last batch was sent
	recent     []Death      // since the last drainRecent
	latestAt   time.Time    // when the latest death became known
	total      int
}

// markDown records a death and reports it: at once in a small cluster, otherwise with the next
// batch. The dead node receives the report too, so that it can refute it if it is alive.
func (d *deathLog) markDown(now time.Time, peer *peerState) {
	// The list is made first, so that it includes the dead peer.
	peers := d.table.peers.listAlive(now)

	peer.Down = true

	// The peer has served its slots by its own clock, so the end of its window must use that clock too.
	peer.DownAt = truncateMillis(peer.lastClock.Add(-storeLag))
	d.table.changes++
	d.recordDeath(now, peer, truncateMillis(peer.lastClock))

	// Each watcher reports each death to all peers, which is too many messages when many nodes fail together.
	if len(peers) > maxSmallPeers {
		d.unreported = append(d.unreported, peer)
		return
	}
	for _, p := range peers {
		d.outbox.sendEntries(p, []Entry{peer.Entry})
	}
}

// markReplacedDown marks the previous incarnations of a node down if it has restarted at the same
// address, which two processes cannot share.
func (d *deathLog) markReplacedDown(now time.Time, name string) {
	namesakes := d.table.peers.listNamed(name)
	for _, old := range namesakes {
		hasOwnAddr := name == d.cfg.Name && old.Addr == d.cfg.Addr
		isRestarted := slices.ContainsFunc(namesakes, func(p *peerState) bool {
			return !p.Down && p.Addr == old.Addr && p.Instance > old.Instance
		})
		isReplaced := hasOwnAddr || isRestarted
		if isReplaced && !old.hasDeparted(now) && !d.table.peers.lacksProof(now, old) {
			d.markDown(now, old)
		}
	}
}

// recordDeath records a death for metrics and for the choice of watched peers.
func (d *deathLog) recordDeath(now time.Time, p *peerState, proof time.Time) {
	p.diedAt = now
	d.latestAt = now
	d.total++

	if !p.From.IsZero() && !now.Before(p.From) {
		d.recent = append(d.recent, Death{Name: p.Name, Instance: p.Instance, Proof: proof, Known: now})
	}
}

// reportDeaths sends all unreported deaths in one message to each peer that is not suspected.
// A suspected peer that is alive gets them through the comparison of digests. In an overloaded cluster,
// so do all but the watched peers.
func (d *deathLog) reportDeaths(now time.Time, isOverloaded bool) {
	if len(d.unreported) == 0 || now.Sub(d.reportedAt).Abs() < reportInterval {
		return
	}

	// A peer may have refuted its death while the report was waiting.
	dead := slices.DeleteFunc(d.unreported, func(peer *peerState) bool { return !peer.Down })
	d.unreported = nil
	if len(dead) == 0 {
		return
	}
	d.reportedAt = now

	entries := make([]Entry, len(dead))
	for i, peer := range dead {
		entries[i] = peer.Entry
	}

	// A message to a vanished host delays later messages until it times out. Each sender
	// therefore starts after its own name, and the dead nodes come last.
	for _, p := range orderByName(d.cfg.Name, d.table.peers.listAlive(now)) {
		isSkipped := isOverloaded && p.watchedSince.IsZero()
		if p.suspicion.since.IsZero() && !isSkipped {
			d.outbox.sendEntries(p, entries)
		}
	}
	for _, peer := range dead {
		d.outbox.sendEntries(peer, []Entry{peer.Entry})
	}
}

// drainRecent implements [Roster.Deaths].
func (d *deathLog) drainRecent() []Death {
	list := d.recent
	d.recent = nil
	return list
}
