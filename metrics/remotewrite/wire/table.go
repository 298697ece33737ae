package wire

import (
	"encoding/binary"
	"hash/maphash"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/telemetry"
)

// A Table holds the series of one generation of rules, with the labels that they have at each
// endpoint:
//
//	one record per series in slab:   | size | variant 0 | variant 1 | …
//	one variant:                     | n | n pairs |        all numbers are varints
//
// A variant is the result of one list of write_relabel rules; endpoints with equal rules share it.
// n is 0 if the rules drop the series. Series with equal records are the same series, regardless of
// their labels before the rules.
//
// With ten labels, a series uses about 20 bytes of slab, 8 of entry and 7 of index. There are no
// pointers for the garbage collector to scan.
type Table struct {
	variants int // in each record

	mu       sync.RWMutex
	pairs    pairTable
	families metadataTable
	slab     []byte
	garbage  int           // bytes of slab that no entry refers to
	entries  []seriesEntry // unreferenced entries are listed in free
	familyOf []uint32      // numbers in families, by entry; it ends with the last entry that has metadata
	tenantOf []Tenant      // by entry * variants + variant; it ends with the last entry that has a tenant
	free     []uint32
	index    hashIndex
	live     int
	tenanted int // series that have a tenant in some variant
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
	offset   uint32 // of its record in slab
	refCount uint32 // Resolve calls minus Release calls
}

// NewTable returns a table of series that each have this many variants.
func NewTable(variants int) *Table {
	return &Table{variants: variants, pairs: newPairTable(), labelHashes: map[int]uint64{}}
}

// Resolve adds a reference to the series with the given labels per variant and returns its number.
// ok is false if every variant drops the series. Labels with an empty value are ignored.
func (t *Table) Resolve(variants []telemetry.Labels, md *telemetry.Metadata) (n int, created, ok bool) {
	return t.ResolveForTenants(variants, nil, md)
}

// ResolveForTenants is like Resolve for a series that has a tenant in some variants. Series with
// different tenants are different. names is nil, or has a name or "" for each variant; it must be ""
// for a variant without labels.
func (t *Table) ResolveForTenants(variants []telemetry.Labels, names []string, md *telemetry.Metadata) (n int, created, ok bool) {
	t.mu.Lock()
	defer t.mu.Unlock()

	record, empty := t.encodeLocked(variants)
	if empty {
		return 0, false, false
	}

	tenants := t.internTenantsLocked(names)
	hash := maphash.Bytes(t.pairs.seed, record) + hashTenants(tenants)
	i, known := t.index.find(hash, func(n uint32) bool {
		return string(t.recordAt(n)) == string(record) && slices.Equal(t.listTenants(n), tenants)
	})
	if !known {
		i = t.addLocked(record)
		t.addTenantsLocked(i, tenants)
		t.index.add(hash, i, t.hashOf)
		t.churn.markUnsent(i)
		isAudited := i < 64 || hash>>58 == 0
		if isAudited {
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

// addLocked creates an entry for record and adds a reference to each of its pairs.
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
func (t *Table) hashOf(i uint32) uint64 {
	return maphash.Bytes(t.pairs.seed, t.recordAt(i)) + hashTenants(t.listTenants(i))
}

// Release removes one reference to series n and reports whether it was the last.
func (t *Table) Release(n int) (gone bool) { return t.ReleaseSeries(n, false) }

// ReleaseSeries is like Release. A series that has moved to another node does not count as churn.
func (t *Table) ReleaseSeries(n int, hasMoved bool) (gone bool) {
	t.mu.Lock()
	defer t.mu.Unlock()

	if n >= len(t.entries) || t.entries[n].refCount == 0 {
		return false
	}
	e := &t.entries[n]
	e.refCount--
	if e.refCount > 0 {
		return false
	}

	i := uint32(n)
	record := t.recordAt(i)
	t.countEndedLocked(i, hasMoved)
	t.index.remove(t.hashOf(i), i)
	eachPair(record, t.pairs.release)
	t.releaseTenantsLocked(i)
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

	t.slab = fresh
	t.garbage = 0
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

// RLock locks the table for reading.
func (t *Table) RLock() { t.mu.RLock() }

// RUnlock undoes RLock.
func (t *Table) RUnlock() { t.mu.RUnlock() }

// LineLocked returns a variant of series n, or false if the series is unknown or dropped in that
// variant. The caller must hold the table's read lock for as long as it uses the Line.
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

// labelHashKey returns the key of l in labelHashes.
func (l Line) labelHashKey() int { return int(l.number)*l.table.variants + l.variant }

// storeLabelHashesLocked stores a hash of each variant's labels as they were passed to Resolve.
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

// Torn reports whether the table is corrupt: an audit found a series whose labels differ from the
// labels passed to Resolve.
func (t *Table) Torn() bool { return t.corrupt.Load() }

// LabelsLocked returns the labels of l. The caller must hold the table's read lock.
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

// Families returns the metadata of the series, one entry per family, sorted by name.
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
