package deliver

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/deliver/queue"
)

// pendingRecords holds the records that were read from the queue and are not acknowledged.
// It is safe for concurrent use.
type pendingRecords struct {
	mu      sync.Mutex
	records map[uint64]queuedRecord // by sequence number
	first   uint64                  // the lowest sequence number, if it is still in records
	last    position                // of the record that was read last
	gap     bool                    // earlier records may be on another node
	unread  int64                   // lower bound of the write times of unread records, Unix ms
}

func newPendingRecords() *pendingRecords {
	return &pendingRecords{records: map[uint64]queuedRecord{}, gap: true, unread: 1}
}

// add assigns a position to a record that was just read, and remembers the record. The first
// record after a gap is a barrier. A record of unknown age takes the time of its predecessor.
func (p *pendingRecords) add(rec queuedRecord, written int64) queuedRecord {
	p.mu.Lock()
	defer p.mu.Unlock()

	rec.position = position{cmp.Or(written, p.last.written), max(rec.Barrier, p.last.barrier)}
	if p.gap {
		rec.barrier = rec.written
		p.gap = false
	}
	// A barrier after the record's own time could make two queues wait for each other.
	rec.barrier = min(rec.barrier, rec.written)

	p.last = rec.position
	p.unread = max(1, rec.written)
	p.records[rec.Seq] = rec
	return rec
}

// replace changes the content of a pending record.
func (p *pendingRecords) replace(rec queuedRecord) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.records[rec.Seq] = rec
}

// remove forgets acknowledged records. With exported, they have moved to another node.
func (p *pendingRecords) remove(list []queuedRecord, exported bool) {
	p.mu.Lock()
	defer p.mu.Unlock()

	for _, rec := range list {
		delete(p.records, rec.Seq)
	}
	if !exported {
		return
	}

	// The peer now has older records of the same series. Barriers make the remaining ones wait for them.
	p.gap = len(p.records) == 0
	for seq, rec := range p.records {
		rec.barrier = rec.written
		p.records[seq] = rec
		p.last.barrier = max(p.last.barrier, rec.barrier)
	}
}

// list returns the records in the order of the queue.
func (p *pendingRecords) list() []queuedRecord {
	p.mu.Lock()
	defer p.mu.Unlock()

	return slices.SortedFunc(maps.Values(p.records), func(a, b queuedRecord) int {
		return cmp.Compare(a.Seq, b.Seq)
	})
}

// findFirst returns the position of the oldest record.
func (p *pendingRecords) findFirst() (first position, ok bool) {
	p.mu.Lock()
	defer p.mu.Unlock()

	if _, ok := p.records[p.first]; !ok && len(p.records) > 0 {
		p.first = math.MaxUint64
		for seq := range p.records {
			p.first = min(p.first, seq)
		}
	}

	rec, ok := p.records[p.first]
	return rec.position, ok
}

// noteAppend raises the bound of unread records before rec is appended to an empty queue.
func (p *pendingRecords) noteAppend(rec queue.Record) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.unread = max(1, rec.Written)
}

// loadUnreadBound returns a time that is not after the write time of any unread record.
func (p *pendingRecords) loadUnreadBound() time.Time {
	p.mu.Lock()
	defer p.mu.Unlock()
	return time.UnixMilli(p.unread)
}

// Head returns Config.Came of the oldest undelivered record, or an earlier time while that record
// is being read. It returns the zero time if the queue is empty, and without Config.Came.
func (e *Endpoint) Head() time.Time {
	if e.cfg.Came == nil {
		return time.Time{}
	}

	if first, ok := e.backlog.pending.findFirst(); ok {
		return time.UnixMilli(max(1, first.written))
	}
	if e.Stats().Records == 0 {
		return time.Time{}
	}
	return e.backlog.pending.loadUnreadBound()
}
