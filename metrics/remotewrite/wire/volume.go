package wire

import (
	"encoding/binary"
	"iter"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/divvy-collector/divvy/telemetry/volume"
)

// TakeSnapshot returns the series with the labels of their first variant that has any. Only the
// positions are copied, because the bytes that they refer to never change.
func (t *Table) TakeSnapshot() volume.Snapshot {
	t.mu.RLock()
	defer t.mu.RUnlock()

	frozen := t.freezeLocked()
	return frozen.newSnapshot(frozen.yieldSeries)
}

// TakeVariantSnapshot is like TakeSnapshot for one variant. A series with a tenant has that as a label.
func (t *Table) TakeVariantSnapshot(variant int) volume.Snapshot {
	t.mu.RLock()
	defer t.mu.RUnlock()

	frozen := t.freezeLocked()
	frozen.tenantOf = slices.Clone(t.tenantOf)
	return frozen.newSnapshot(func(yield func([]uint32) bool) {
		var ids []pair
		for i, e := range frozen.entries {
			if e.refCount == 0 {
				continue
			}

			ids = appendVariantPairs(ids[:0], frozen.recordAt(uint32(i)), variant)
			if tenant := frozen.FindTenantLocked(i, variant); tenant != 0 {
				ids = append(ids, pair(tenant-1))
			}
			if len(ids) > 0 && !yield(ids) {
				return
			}
		}
	})
}

// freezeLocked returns a copy of the series that needs no lock. The caller must hold the read lock.
func (t *Table) freezeLocked() *Table {
	return &Table{
		variants: t.variants,
		live:     t.live,
		slab:     t.slab,
		entries:  slices.Clone(t.entries),
		pairs:    pairTable{bytes: t.pairs.bytes, offsets: slices.Clone(t.pairs.offsets)},
	}
}

func (t *Table) newSnapshot(series iter.Seq[[]uint32]) volume.Snapshot {
	return volume.Snapshot{Size: t.live, Labels: len(t.pairs.offsets), Label: t.pairs.decodeLabel, Series: series}
}

// yieldSeries calls yield with the pairs of each series. It takes no lock, so t must not change.
func (t *Table) yieldSeries(yield func([]uint32) bool) {
	var ids []pair
	for i, e := range t.entries {
		if e.refCount == 0 {
			continue
		}

		ids = appendFirstPairs(ids[:0], t.recordAt(uint32(i)))
		if !yield(ids) {
			return
		}
	}
}

// appendFirstPairs appends the pairs of the first variant of a record that has any.
func appendFirstPairs(ids []pair, record []byte) []pair {
	for record[0] == 0 {
		record = record[1:]
	}
	return appendVariantPairs(ids, record, 0)
}

// appendVariantPairs appends the pairs of one variant of a record.
func appendVariantPairs(ids []pair, record []byte, variant int) []pair {
	at := 0
	for v := range variant + 1 {
		count, n := binary.Uvarint(record[at:])
		at += n

		for range count {
			p, n := binary.Uvarint(record[at:])
			at += n
			if v == variant {
				ids = append(ids, pair(p))
			}
		}
	}
	return ids
}

// A churnCounter passes the series that begin and end in a table to a volume.Churn. A series begins
// with its first sample, because a scrape that fails or exceeds a limit resolves series without any.
type churnCounter struct {
	to         *volume.Churn
	isReplaced bool // see MarkReplaced

	unsent      []uint32 // a bit for each series without a sample; atomic under the table's read lock
	unsentCount atomic.Int64

	mu     sync.Mutex    // guards origin while the table is only locked for reading
	origin volume.Origin // of the last series, whose strings the next one usually shares
}

// markUnsent records a new series. The caller must hold the table's lock.
func (c *churnCounter) markUnsent(i uint32) {
	for len(c.unsent) <= int(i/32) {
		c.unsent = append(growSlowly(c.unsent, 1), 0)
	}
	c.unsent[i/32] |= 1 << (i % 32)
	c.unsentCount.Add(1)
}

// clearUnsent reports whether series i has had no sample. Only the first call returns true.
func (c *churnCounter) clearUnsent(i uint32) bool {
	bit := uint32(1) << (i % 32)
	if int(i/32) >= len(c.unsent) || atomic.LoadUint32(&c.unsent[i/32])&bit == 0 {
		return false
	}

	wasUnsent := atomic.AndUint32(&c.unsent[i/32], ^bit)&bit != 0
	if wasUnsent {
		c.unsentCount.Add(-1)
	}
	return wasUnsent
}

// CountChurn makes t count in c. It must be called before t is used.
func (t *Table) CountChurn(c *volume.Churn) { t.churn.to = c }

// MarkReplaced declares that the series of t continue in another table, which counts them as added.
// Each series that t releases then cancels one addition, and is not churn.
func (t *Table) MarkReplaced() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.churn.isReplaced = true
}

// countChangeLocked counts a change of series i.
func (t *Table) countChangeLocked(i uint32, change volume.Amount) {
	if t.churn.to != nil {
		t.churn.to.Add(t.readOriginLocked(i), change)
	}
}

func (t *Table) readOriginLocked(i uint32) volume.Origin {
	c := &t.churn
	reuse := func(last string, value []byte) string {
		if last == string(value) {
			return last
		}
		return string(value)
	}

	var origin volume.Origin
	var buffer [32]pair
	for _, p := range appendFirstPairs(buffer[:0], t.recordAt(i)) {
		name, value := t.pairs.decodeLabel(p)
		switch string(name) {
		case "__name__":
			origin.Metric = reuse(c.origin.Metric, value)
		case "job":
			origin.Job = reuse(c.origin.Job, value)
		case "instance":
			origin.Instance = reuse(c.origin.Instance, value)
		}
	}

	c.origin = origin
	return origin
}

// countEndedLocked counts a series that ends.
func (t *Table) countEndedLocked(i uint32, hasMoved bool) {
	wasUnsent := t.churn.clearUnsent(i)
	switch {
	case wasUnsent, hasMoved:
	case t.churn.isReplaced:
		t.countChangeLocked(i, volume.Amount{Added: -1})
	default:
		t.countChangeLocked(i, volume.Amount{Ended: 1})
	}
}

// HasUnsent reports whether MarkSentLocked has not been called for some series.
func (t *Table) HasUnsent() bool { return t.churn.unsentCount.Load() > 0 }

// MarkSentLocked counts series n as added at its first sample, unless it existed before. The caller
// must hold the table's read lock.
func (t *Table) MarkSentLocked(n int, existed func(volume.Origin) bool) {
	c := &t.churn
	wasUnsent := c.clearUnsent(uint32(n))
	if !wasUnsent || c.to == nil {
		return
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	if origin := t.readOriginLocked(uint32(n)); !existed(origin) {
		c.to.Add(origin, volume.Amount{Added: 1})
	}
}

// IsShared reports whether series n has several references.
func (t *Table) IsShared(n int) bool {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return n < len(t.entries) && t.entries[n].refCount > 1
}
