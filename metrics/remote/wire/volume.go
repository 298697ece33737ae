package wire

import (
	"encoding/binary"
	"slices"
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
}

// wasJustAdded reports whether series i is the newest one, and was added a moment ago.
func (c *churnCounter) wasJustAdded(i uint32) bool {
	return i == c.newest && time.Since(c.added) < 50*time.Millisecond
}

// CountChurn makes t count in c. It must be called before t is used.
func (t *Table) CountChurn(c *volume.Churn) { t.churn.to = c }

// countChangeLocked counts the series with the given record.
func (t *Table) countChangeLocked(record []byte, change volume.Amount) {
	c := &t.churn
	if c.to == nil {
		return
	}

	reuse := func(last string, value []byte) string {
		if last == string(value) {
			return last
		}
		return string(value)
	}

	var origin volume.Origin
	var buffer [32]pair
	for _, p := range appendFirstPairs(buffer[:0], record) {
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
	c.to.Add(origin, change)
}

// countAddedLocked counts a new series.
func (t *Table) countAddedLocked(i uint32) {
	t.churn.newest = i
	t.churn.added = time.Now()
	t.countChangeLocked(t.recordAt(i), volume.Amount{Added: 1})
}

// countEndedLocked counts a series that ends. A scrape releases a series beyond its limit as soon as
// it has resolved it; such a series has never been sent.
func (t *Table) countEndedLocked(i uint32, hasMoved bool) {
	change := volume.Amount{Ended: 1}
	if hasMoved || t.churn.wasJustAdded(i) {
		change = volume.Amount{Added: -1}
	}
	t.countChangeLocked(t.recordAt(i), change)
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
