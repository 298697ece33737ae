package deliver

import (
	"cmp"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/deliver/queue"
)

const (
	// lookaheadInterval limits the probes that an outage causes.
	lookaheadInterval = 2 * time.Second

	// maxOvertakingProbes limits the probes that are later items of a failing series. If that many fail,
	// the series fails as a whole.
	maxOvertakingProbes = 10
)

// A lookahead finds probes among the records that wait behind a failing batch. Its methods are safe for
// concurrent use, and find nothing on a nil lookahead.
type lookahead struct {
	dispatcher *dispatcher
	lane       *lane
	batch      []queue.Record

	mu         sync.Mutex      // held during a probe, so that the parts of a batch share one
	seen       map[uint64]bool // classes of the batch and of the scanned records
	scanned    uint64          // number of the next record to scan
	probes     []queuedPiece   // not yet used
	usedAt     time.Time
	overtaking int
}

// A queuedPiece is a piece of a waiting record.
type queuedPiece struct {
	Piece
	record uint64
}

// findClass returns a key that is equal for pieces that are likely to fail together.
func findClass(q Piece) uint64 { return cmp.Or(q.Group^q.Family, q.Series) }

// readAhead lets more records into the lanes, because one target may fill them with failing series.
func (l *lookahead) readAhead() {
	if l != nil {
		l.dispatcher.limiter.ignoreItems()
	}
}

// hasProbe reports whether useProbe would find a piece.
func (l *lookahead) hasProbe(mayOvertake bool) bool {
	if l == nil || !l.mu.TryLock() {
		return false
	}
	defer l.mu.Unlock()
	return l.prepareLocked(mayOvertake)
}

// useProbe calls send with a piece, if there is one. It removes a settled piece from its record.
func (l *lookahead) useProbe(mayOvertake bool, send func(Piece) (isSettled bool)) {
	if l == nil || !l.mu.TryLock() {
		return
	}
	defer l.mu.Unlock()
	if !l.prepareLocked(mayOvertake) {
		return
	}

	// The last piece is the most distant from the failing ones.
	probe := l.probes[len(l.probes)-1]
	l.probes = l.probes[:len(l.probes)/2]
	l.usedAt = time.Now()

	if send(probe.Piece) {
		l.probes = nil // their records may change
		l.dispatcher.removePiece(l.lane, probe)
	}
}

// prepareLocked scans the new records, and reports whether a probe is due.
func (l *lookahead) prepareLocked(mayOvertake bool) bool {
	d := l.dispatcher
	if time.Since(l.usedAt) < lookaheadInterval {
		return false
	}

	if l.seen == nil {
		l.seen = map[uint64]bool{}
		for _, q := range d.codec.cutBatch(batch{records: l.batch}) {
			l.seen[findClass(q)] = true
		}
	}

	limit := d.client.gate.loadLimit()
	for _, rec := range l.lane.listFrom(l.scanned) {
		if limit.holdsBack(rec.position) {
			break
		}
		l.scanLocked(rec, mayOvertake && l.overtaking < maxOvertakingProbes)
	}
	return len(l.probes) > 0
}

// scanLocked adds the probes of a record. The first piece of a class is also the first of its series, so
// it overtakes no other.
func (l *lookahead) scanLocked(rec queuedRecord, mayOvertake bool) {
	l.scanned = rec.Seq + 1
	if rec.Items == 0 {
		return // a receiver may accept metadata during an outage
	}

	p, _ := l.dispatcher.codec.signal.Cut([]queue.Record{rec.Record}) // its own delivery reports the error
	best := -1
	for i, q := range p {
		if class := findClass(q); !l.seen[class] {
			l.seen[class] = true
			best = i
		}
	}

	if best < 0 && mayOvertake && len(l.probes) == 0 {
		l.overtaking++
		best = len(p) - 1
	}

	if best >= 0 {
		p[best].index = best
		l.probes = append(l.probes, queuedPiece{p[best], rec.Seq})
	}
}

// removePiece removes a piece from a record that waits in ln, so that it is not sent twice.
func (d *dispatcher) removePiece(ln *lane, q queuedPiece) {
	rec := ln.listFrom(q.record)[0]
	rest := withoutPiece(d.codec.cutBatch(batch{records: []queue.Record{rec.Record}}), q.Piece)
	if len(rest) == 0 {
		ln.replace(rec.Seq)
		d.ackRecords([]queuedRecord{rec})
		return
	}

	signal := d.codec.signal
	rec, _ = rec.withContent(signal.Join(rest), signal.Open) // a Signal can open what it has joined
	ln.replace(rec.Seq, rec)
	d.backlog.pending.replace(rec)
}
