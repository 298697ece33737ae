package wire

import (
	"encoding/binary"
	"hash/maphash"
	"sync"
	"sync/atomic"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/telemetry"
)

// A Table holds the series of one generation of rules, each as the labels that
// it has at the endpoints:
//
//	one record per series in slab:   | size | variant 0 | variant 1 | …
//	one variant:                     | n | n pairs |        all numbers are varints
//
// A variant is the outcome of one list of write_relabel rules; endpoints with
// equal rules share it. n is 0 where the rules drop the series. Two series
// whose records are equal are one, whatever they were called before the rules.
//
// With ten labels a series takes about 20 bytes of slab, 8 of entry and 7 of
// index: no pointer, so the garbage collector has nothing to do here.
type Table struct {
	variants int // in each record

	mu       sync.RWMutex
	pairs    pairTable
	families metadataTable
	slab     []byte
	garbage  int           // bytes of slab that no entry refers to
	entries  []seriesEntry // entries without holds are in free
	familyOf []uint32      // numbers in families, by entry; it ends with the last entry that has metadata
	free     []uint32
	index    hashIndex
	live     int
	scratch  []byte
	churn    churnCounter

	// Hashes of the labels of a few series, by number * variants + variant:
	// see Audit.
	labelHashes map[int]uint64
	corrupt     atomic.Bool
}

type label = labels.Label

// A seriesEntry is one entry of a table.
type seriesEntry struct {
	offset   uint32 // where its record begins in slab
	refCount uint32 // Resolves less Releases
}

// NewTable returns a table of series that each have this many variants.
func NewTable(variants int) *Table {
	return &Table{variants: variants, pairs: newPairTable(), labelHashes: map[int]uint64{}}
}

// Resolve returns the number of the series that has these labels at each
// variant and adds a hold, or false if every variant drops it. Labels with an
// empty value are none.
func (t *Table) Resolve(variants []telemetry.Labels, md *telemetry.Metadata) (n int, created, ok bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	record, empty := t.encodeLocked(variants)
	if empty {
		return 0, false, false
	}
	hash := maphash.Bytes(t.pairs.seed, record)
	i, known := t.index.find(hash, func(n uint32) bool { return string(t.recordAt(n)) == string(record) })
	if !known {
		i = t.addLocked(record)
		t.index.add(hash, i, t.hashOf)
		t.countAddedLocked(i)
		if i < 64 || hash>>58 == 0 {
			t.storeLabelHashesLocked(i, variants)
		}
	}
	t.entries[i].refCount++
	if md != nil {
		for len(t.familyOf) <= int(i) {
			t.familyOf = append(growSlowly(t.familyOf, 1), 0)
		}
		t.familyOf[i] = t.families.replace(t.familyOf[i], *md)
	}
	return int(i), !known, true
}

// encodeLocked returns the record of variants without its size, valid until
// the next call, and whether all of them are dropped.
func (t *Table) encodeLocked(variants []telemetry.Labels) (record []byte, empty bool) {
	b := t.scratch[:0]
	empty = true
	for _, lset := range variants {
		n := 0
		lset.Range(func(l label) {
			if l.Value != "" {
				n++
			}
		})
		b = appendVarint(b, uint64(n))
		lset.Range(func(l label) {
			if l.Value != "" {
				b = appendVarint(b, uint64(t.pairs.intern(l.Name, l.Value)))
			}
		})
		empty = empty && n == 0
	}
	t.scratch = b
	return b, empty
}

// addLocked makes an entry of record, whose pairs it holds.
func (t *Table) addLocked(record []byte) uint32 {
	eachPair(record, t.pairs.addRef)
	at := uint32(len(t.slab))
	t.slab = appendVarint(growSlowly(t.slab, len(record)+binary.MaxVarintLen32), uint64(len(record)))
	t.slab = append(t.slab, record...)
	t.live++
	if n := len(t.free); n > 0 {
		i := t.free[n-1]
		t.free = t.free[:n-1]
		t.entries[i] = seriesEntry{offset: at}
		return i
	}
	t.entries = append(growSlowly(t.entries, 1), seriesEntry{offset: at})
	return uint32(len(t.entries) - 1)
}

// growSlowly is like slices.Grow, and adds a tenth instead of a quarter or more.
func growSlowly[T any](list []T, n int) []T {
	if len(list)+n <= cap(list) {
		return list
	}
	return append(make([]T, 0, len(list)+len(list)/10+n+64), list...)
}

// findFamily returns the number of the metadata of series n, or 0.
func (t *Table) findFamily(n int) uint32 {
	if n >= len(t.familyOf) {
		return 0
	}
	return t.familyOf[n]
}

// recordAt returns the record of entry i without its size.
func (t *Table) recordAt(i uint32) []byte {
	b := t.slab[t.entries[i].offset:]
	if size := b[0]; size < 0x80 {
		return b[1 : 1+size]
	}
	size, n := binary.Uvarint(b)
	return b[n : n+int(size)]
}

// hashOf returns the hash of the record of entry i.
func (t *Table) hashOf(i uint32) uint64 { return maphash.Bytes(t.pairs.seed, t.recordAt(i)) }

// Release gives up one hold on series n. It reports whether that was the last.
func (t *Table) Release(n int) (gone bool) { return t.ReleaseSeries(n, false) }

// ReleaseSeries is like Release. A series that has moved to another node does not count as churn.
func (t *Table) ReleaseSeries(n int, hasMoved bool) (gone bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if n >= len(t.entries) || t.entries[n].refCount == 0 {
		return false
	}
	e := &t.entries[n]
	if e.refCount--; e.refCount > 0 {
		return false
	}
	i := uint32(n)
	record := t.recordAt(i)
	t.countEndedLocked(i, hasMoved)
	t.index.remove(t.hashOf(i), i)
	eachPair(record, t.pairs.release)
	if family := t.findFamily(n); family != 0 {
		t.families.release(family)
		t.familyOf[n] = 0
	}
	t.garbage += len(record) + varintLen(uint64(len(record)))
	*e = seriesEntry{}
	for v := range t.variants {
		delete(t.labelHashes, n*t.variants+v)
	}
	t.free = append(t.free, i)
	t.live--
	if t.garbage > 64<<10 && 2*t.garbage > len(t.slab) {
		t.compactLocked()
	}
	return true
}

// compactLocked copies the records that are in use into a new slab.
func (t *Table) compactLocked() {
	fresh := make([]byte, 0, len(t.slab)-t.garbage+len(t.slab)/8)
	for i := range t.entries {
		e := &t.entries[i]
		if e.refCount == 0 {
			continue
		}
		record := t.recordAt(uint32(i))
		e.offset = uint32(len(fresh))
		fresh = appendVarint(fresh, uint64(len(record)))
		fresh = append(fresh, record...)
	}
	t.slab, t.garbage = fresh, 0
}

// Size returns the number of series.
func (t *Table) Size() int {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.live
}

// pairsLocked returns the encoded pairs of series n at a variant: none if the
// series is unknown or dropped there.
func (t *Table) pairsLocked(n, variant int) []byte {
	if n >= len(t.entries) || t.entries[n].refCount == 0 {
		return nil
	}
	b := t.recordAt(uint32(n))
	for range variant {
		b = b[len(firstVariant(b)):]
	}
	if variant < t.variants-1 {
		b = firstVariant(b)
	}
	if b[0] < 0x80 {
		return b[1:]
	}
	_, head := binary.Uvarint(b)
	return b[head:]
}

// RLock keeps the table as it is until RUnlock.
func (t *Table) RLock() { t.mu.RLock() }

// RUnlock lets the table change again.
func (t *Table) RUnlock() { t.mu.RUnlock() }

// LineLocked returns series n as it is at a variant, or false if the series is
// unknown or dropped there. The table is locked for reading, and so it stays
// while the line is used.
func (t *Table) LineLocked(n, variant int) (Line, bool) {
	pairs := t.pairsLocked(n, variant)
	if len(pairs) == 0 {
		return Line{}, false
	}
	return t.makeLine(n, variant, pairs), true
}

// makeLine returns the line of series n, which has these pairs at a variant.
func (t *Table) makeLine(n, variant int, pairs []byte) Line {
	return Line{table: t, pairs: pairs, family: t.findFamily(n), number: uint32(n), variant: variant}
}

// labelHashKey is the number of l in witnesses.
func (l Line) labelHashKey() int { return int(l.number)*l.table.variants + l.variant }

// storeLabelHashesLocked remembers a hash of what a series was resolved with.
func (t *Table) storeLabelHashesLocked(n uint32, variants []telemetry.Labels) {
	for i, lset := range variants {
		var h maphash.Hash
		h.SetSeed(t.pairs.seed)
		lset.Range(func(l label) {
			if l.Value != "" {
				hashLabel(&h, l.Name, l.Value)
			}
		})
		t.labelHashes[int(n)*t.variants+i] = h.Sum64()
	}
}

// hashLabel adds a label to a hash.
func hashLabel[S string | []byte](h *maphash.Hash, name, value S) {
	for _, s := range [...]S{name, value} {
		var size [8]byte
		binary.LittleEndian.PutUint64(size[:], uint64(len(s)))
		h.Write(size[:])
		h.Write([]byte(s))
	}
}

// Torn reports whether a series was found that does not have the labels that
// Resolve was given.
func (t *Table) Torn() bool { return t.corrupt.Load() }

// LabelsLocked returns the labels of a line. The table is locked for reading.
func (l Line) LabelsLocked() telemetry.Labels {
	b := labels.NewScratchBuilder(16)
	for list := l.pairs; len(list) > 0; {
		p, n := binary.Uvarint(list)
		list = list[n:]
		name, value := l.table.pairs.decodeLabel(pair(p))
		b.Add(string(name), string(value))
	}
	b.Sort()
	return b.Labels()
}

// Families returns the metadata of the series, one for each family, by name.
func (t *Table) Families() []telemetry.Metadata {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.families.listSorted()
}

// firstVariant returns the variant that a record begins with, n included.
func firstVariant(record []byte) []byte {
	count, at := binary.Uvarint(record)
	for ; count > 0; count-- {
		for record[at] >= 0x80 {
			at++
		}
		at++
	}
	return record[:at]
}

// eachPair calls f for every pair of a record, in all its variants.
func eachPair(record []byte, f func(pair)) {
	for len(record) > 0 {
		count, at := binary.Uvarint(record)
		record = record[at:]
		for ; count > 0; count-- {
			p, n := binary.Uvarint(record)
			f(pair(p))
			record = record[n:]
		}
	}
}
