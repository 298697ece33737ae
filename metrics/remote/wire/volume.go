package wire

import (
	"encoding/binary"
	"slices"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/internal/telemetry/volume"
)

// TakeSnapshot returns the series with the labels of their first variant that has any. Only the
// positions are copied, because the bytes that they refer to never change.
func (t *Table) TakeSnapshot() volume.Snapshot {
	t.mu.RLock()
	defer t.mu.RUnlock()

	frozen := &Table{
		variants: t.variants,
		slab:     t.slab,
		entries:  slices.Clone(t.entries),
		pairs:    pairTable{bytes: t.pairs.bytes, offsets: slices.Clone(t.pairs.offsets)},
	}
	return volume.Snapshot{
		Size:   t.live,
		Labels: len(frozen.pairs.offsets),
		Label:  frozen.pairs.decodeLabel,
		Series: frozen.yieldSeries,
	}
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

	count, at := binary.Uvarint(record)
	for range count {
		p, n := binary.Uvarint(record[at:])
		ids = append(ids, pair(p))
		at += n
	}
	return ids
}

// A churnCounter passes the series that begin and end in a table to a volume.Churn.
type churnCounter struct {
	to     *volume.Churn
	origin volume.Origin // of the last series, whose strings the next one usually shares
	newest uint32
	added  time.Time // of newest

	isReplaced bool // see MarkReplaced

	mu        sync.Mutex // guards origin and isPending while the table is only locked for reading
	isPending []bool     // by series: it counts as added, and ExcludeFromGrowthLocked has not judged it
}

// wasJustAdded reports whether series i is the newest one, and was added a moment ago.
func (c *churnCounter) wasJustAdded(i uint32) bool {
	return i == c.newest && time.Since(c.added) < 50*time.Millisecond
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

// countAddedLocked counts a new series.
func (t *Table) countAddedLocked(i uint32) {
	t.churn.newest = i
	t.churn.added = time.Now()
	t.countChangeLocked(i, volume.Amount{Added: 1})

	for len(t.churn.isPending) <= int(i) {
		t.churn.isPending = append(growSlowly(t.churn.isPending, 1), false)
	}
	t.churn.isPending[i] = true
}

// countEndedLocked counts a series that ends. A scrape releases a series beyond its limit as soon as
// it has resolved it; such a series has never been sent.
func (t *Table) countEndedLocked(i uint32, hasMoved bool) {
	switch {
	case hasMoved:
	case t.churn.isReplaced, t.churn.isPending[i] && t.churn.wasJustAdded(i):
		t.countChangeLocked(i, volume.Amount{Added: -1})
	default:
		t.countChangeLocked(i, volume.Amount{Ended: 1})
	}
	t.churn.isPending[i] = false
}

// ExcludeFromGrowthLocked stops counting series n as added if it existed before. Only the first call
// for a series has an effect. The caller must hold the table's read lock.
func (t *Table) ExcludeFromGrowthLocked(n int, existed func(volume.Origin) bool) {
	c := &t.churn
	c.mu.Lock()
	defer c.mu.Unlock()

	if c.to == nil || n >= len(c.isPending) || !c.isPending[n] {
		return
	}

	c.isPending[n] = false
	if origin := t.readOriginLocked(uint32(n)); existed(origin) {
		c.to.Add(origin, volume.Amount{Added: -1})
	}
}

// IsShared reports whether series n has several references.
func (t *Table) IsShared(n int) bool {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return n < len(t.entries) && t.entries[n].refCount > 1
}

// HasName reports whether series n exists and has the given metric name.
func (t *Table) HasName(n int, metric string) bool {
	t.mu.RLock()
	defer t.mu.RUnlock()
	if n >= len(t.entries) || t.entries[n].refCount == 0 {
		return false
	}

	var buffer [32]pair
	for _, p := range appendFirstPairs(buffer[:0], t.recordAt(uint32(n))) {
		if name, value := t.pairs.decodeLabel(p); string(name) == "__name__" {
			return string(value) == metric
		}
	}
	return false
}
