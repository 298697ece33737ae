package roster

import (
	"encoding/binary"
	"slices"
	"time"

	"github.com/cespare/xxhash/v2"
)

// A cachedDigest is a digest with the limits of its validity.
type cachedDigest struct {
	sum     uint64
	changes int       // the change count at which sum was computed
	until   time.Time // when the next entry departs; zero: none will
}

// currentDigest implements [Roster.Digest].
func (t *table) currentDigest(now time.Time) uint64 {
	d := &t.digest
	hasExpired := !d.until.IsZero() && !now.Before(d.until)
	if d.sum == 0 || d.changes != t.changes || hasExpired {
		*d = t.makeDigest(now)
	}
	return d.sum
}

func (t *table) makeDigest(now time.Time) cachedDigest {
	d := cachedDigest{changes: t.changes}
	var sum xxhash.Digest
	sum.Reset()

	var buf [64]byte
	add := func(e *Entry) {
		// Nodes expire departed entries at different times, and a new node may never receive them.
		if e.hasDeparted(now) {
			return
		}
		if !e.Until.IsZero() {
			d.until = minNonZeroTime(d.until, e.Until)
		}

		b := append(buf[:0], e.Name...)
		b = append(b, 0xFF)
		b = binary.BigEndian.AppendUint64(b, uint64(e.Instance))
		b = binary.BigEndian.AppendUint32(b, e.Seq)
		b = binary.BigEndian.AppendUint32(b, e.Loans.Seq)
		sum.Write(b)
	}

	// The hash depends on the order, so this node's entry takes the position that it has on its peers.
	at, _ := t.peers.findIndex(t.cfg.Name, t.cfg.Instance)
	for _, p := range t.peers[:at] {
		add(&p.Entry)
	}
	add(&t.self)
	for _, p := range t.peers[at:] {
		add(&p.Entry)
	}

	d.sum = sum.Sum64() | 1 // never 0, which means none
	return d
}

// A digestSync repairs lost updates: it exchanges all entries with peers whose digest differs.
type digestSync struct {
	table  *table
	outbox *outbox
	deaths *deathLog
	ticks  *tickLog

	agreedAt  time.Time // when no digest was last known to differ; zero: never
	exchanges int       // started so far
}

// compareDigests exchanges entries with watched peers whose digest has differed for too long. A
// joining node waits only half as long. The digest of another peer comes from a single response,
// and would cause an exchange between all pairs of nodes after a batch of changes.
//
// In a large cluster, a node starts one exchange in each such period, and the peers take turns.
// Digests differ all the time while many nodes change, and more exchanges would only slow them down.
// The period is also halved just after one or more deaths, because their reports are sent only once.
func (s *digestSync) compareDigests(now time.Time, isJoining, isLarge bool) {
	timeout := s.ticks.stretch(now, maxDigestMismatch)
	mayLackReports := isLarge && s.haveDeathsJustEnded(now)
	mayDeathsFollow := isLarge && now.Sub(s.deaths.latestAt) < maxLargeMismatch
	if isJoining || mayLackReports {
		timeout /= 2
	} else if isLarge && !mayDeathsFollow {
		timeout = max(timeout, maxLargeMismatch)
	}

	allAgree := true
	var due []*peerState
	var lastSync time.Time
	for _, p := range s.table.peers {
		lastSync = maxTime(lastSync, p.syncedAt)
		if p.watchedSince.IsZero() {
			p.differsSince = time.Time{}
		}

		if p.differsSince.IsZero() || p.hasDeparted(now) {
			continue
		}
		allAgree = false
		if now.Sub(maxTime(p.differsSince, p.syncedAt)) > timeout {
			due = append(due, p)
		}
	}

	if allAgree || s.agreedAt.IsZero() {
		s.agreedAt = now
	}

	if isLarge && len(due) > 0 {
		if now.Sub(lastSync) < timeout {
			return
		}
		next := slices.MinFunc(due, func(a, b *peerState) int { return a.syncedAt.Compare(b.syncedAt) })
		due = []*peerState{next}
	}

	for _, p := range due {
		p.syncedAt = now
		s.exchanges++
		s.outbox.queueAction(Action{Do: Sync, Peer: p.Name, Addr: p.Addr})
	}
}

// maxLargeMismatch allows for the time in which an announcement reaches all nodes of a large cluster. It is
// below the lead, so an exchange still repairs a lost one in time.
const maxLargeMismatch = 3 * time.Second

// haveDeathsJustEnded reports whether the latest death became known recently, but long enough ago
// that no further batch of reports is expected.
func (s *digestSync) haveDeathsJustEnded(now time.Time) bool {
	age := now.Sub(s.deaths.latestAt)
	return age > reportInterval && age < maxDigestMismatch
}
