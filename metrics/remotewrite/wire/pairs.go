package wire

import (
	"encoding/binary"
	"hash/maphash"
	"slices"
)

// A pair is the number of one label (name and value) in a pairTable.
type pair = uint32

// A pairTable interns the labels of all series, encoded as in a WriteRequest (field 1 of a
// TimeSeries):
//
//	| 0x0A | length | 0x0A | length | name | 0x12 | length | value |
//
// A series is then a list of numbers, and its labels are written by copying these bytes. The bytes
// are append-only; an unreferenced label remains as garbage until compact runs.
type pairTable struct {
	seed       maphash.Seed
	bytes      []byte   // encoded labels, back to back
	offsets    []uint32 // pair -> offset in bytes
	refCounts  []uint32 // pair -> number of series that have it
	free       []pair
	reuseCount int // times that a number was reassigned to another label
	index      hashIndex
	garbage    int // bytes of unreferenced labels
}

// newPairTable returns an empty table. The hash seed is random, so that an attacker cannot choose
// colliding labels.
func newPairTable() pairTable { return pairTable{seed: maphash.MakeSeed()} }

// encodedLabel returns the bytes of p.
func (t *pairTable) encodedLabel(p pair) []byte {
	at := t.offsets[p]
	size := uint32(t.bytes[at+1])
	if size < 0x80 {
		return t.bytes[at : at+2+size]
	}

	long, n := binary.Uvarint(t.bytes[at+1:])
	return t.bytes[at : at+1+uint32(n)+uint32(long)]
}

// decodeLabel returns the name and value of p as slices of the table's bytes.
func (t *pairTable) decodeLabel(p pair) (name, value []byte) {
	b := t.encodedLabel(p)[1:]
	_, n := binary.Uvarint(b)
	name, b = cutString(b[n:])
	value, _ = cutString(b)
	return name, value
}

// cutString returns the string field that b begins with, and the rest.
func cutString(b []byte) (s, rest []byte) {
	size, n := binary.Uvarint(b[1:])
	b = b[1+n:]
	return b[:size], b[size:]
}

// intern returns the number of a label, adding the label if necessary. A new label has no
// references.
func (t *pairTable) intern(name, value string) pair {
	// The label is encoded in place, and removed again if it is known.
	start := len(t.bytes)
	body := 2 + varintLen(uint64(len(name))) + len(name) + varintLen(uint64(len(value))) + len(value)
	t.bytes = appendVarint(append(t.bytes, makeTag(1, wireBytes)), uint64(body))
	t.bytes = appendString(t.bytes, 1, name)
	t.bytes = appendString(t.bytes, 2, value)

	fresh := t.bytes[start:]
	hash := maphash.Bytes(t.seed, fresh)
	p, known := t.index.find(hash, func(p pair) bool { return string(t.encodedLabel(p)) == string(fresh) })
	if known {
		t.bytes = t.bytes[:start]
		return p
	}

	t.bytes = slices.Grow(t.bytes, maxLabel) // fixed-size copies read past the last label
	p = t.allocNumber()
	t.offsets[p] = uint32(start)
	t.refCounts[p] = 0
	t.index.add(hash, p, t.hashOf)
	return p
}

// hashOf returns the hash of the encoded label p.
func (t *pairTable) hashOf(p pair) uint64 { return maphash.Bytes(t.seed, t.encodedLabel(p)) }

// allocNumber returns an unused number.
func (t *pairTable) allocNumber() pair {
	if n := len(t.free); n > 0 {
		p := t.free[n-1]
		t.free = t.free[:n-1]
		t.reuseCount++
		return p
	}

	t.offsets = append(t.offsets, 0)
	t.refCounts = append(t.refCounts, 0)
	return pair(len(t.offsets) - 1)
}

func (t *pairTable) addRef(p pair) { t.refCounts[p]++ }

// release removes one reference to p, and frees p after the last.
func (t *pairTable) release(p pair) {
	t.refCounts[p]--
	if t.refCounts[p] > 0 {
		return
	}

	t.index.remove(t.hashOf(p), p)
	t.garbage += len(t.encodedLabel(p))
	t.free = append(t.free, p)

	if t.garbage > 64<<10 && 2*t.garbage > len(t.bytes) {
		t.compact()
	}
}

// compact copies the referenced labels into a new slab. The old slab is not modified, so its
// readers are unaffected.
func (t *pairTable) compact() {
	fresh := make([]byte, 0, len(t.bytes)-t.garbage+len(t.bytes)/8+maxLabel)
	for p := range t.offsets {
		if t.refCounts[p] > 0 {
			b := t.encodedLabel(pair(p))
			t.offsets[p] = uint32(len(fresh))
			fresh = append(fresh, b...)
		}
	}

	t.bytes = fresh
	t.garbage = 0
}
