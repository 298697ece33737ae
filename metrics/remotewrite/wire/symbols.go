package wire

import (
	"encoding/binary"
	"hash/maphash"

	"github.com/divvy-collector/divvy/telemetry"
)

// A symbolTable holds the symbols of one remote write 2.0 block: every string once, in order of
// first use, encoded as field 4 of the request. Symbol 0 is the empty string, as the protocol
// requires.
type symbolTable struct {
	seed       maphash.Seed
	bytes      []byte   // encoded, back to back
	offsets    []uint32 // symbol -> offset in bytes
	index      hashIndex
	pairs      pairCache
	short      [1024]shortRefs
	metadata   []byte // Metadata of one family, encoded
	table      *Table // the table whose pairs are cached
	reuseCount int    // that table's reuseCount when the caches were cleared
}

// newSymbolTable returns a table that contains only the empty string.
func newSymbolTable() *symbolTable {
	s := &symbolTable{seed: maphash.MakeSeed()}
	s.reset()
	return s
}

// reset restores the initial state and keeps the memory.
func (s *symbolTable) reset() {
	s.bytes = append(s.bytes[:0], makeTag(4, wireBytes), 0)
	s.offsets = append(s.offsets[:0], 0)

	s.index.reset()
	s.pairs.reset()
	clear(s.short[:])
	s.table = nil
}

// setTable selects the Table that pairs refer to. It clears the caches if the table differs or has
// reassigned a pair number, since they would return the wrong strings.
func (s *symbolTable) setTable(t *Table) {
	if s.table != t || s.reuseCount != t.pairs.reuseCount {
		s.pairs.reset()
		clear(s.short[:])
		s.table = t
		s.reuseCount = t.pairs.reuseCount
	}
}

// intern returns the number of a string.
func (s *symbolTable) intern(str []byte) uint32 {
	if len(str) == 0 {
		return 0
	}

	hash := maphash.Bytes(s.seed, str)
	n, known := s.index.find(hash, func(n uint32) bool { return string(s.symbolAt(n)) == string(str) })
	if known {
		return n
	}

	n = uint32(len(s.offsets))
	s.offsets = append(s.offsets, uint32(len(s.bytes)))
	s.bytes = appendVarint(append(s.bytes, makeTag(4, wireBytes)), uint64(len(str)))
	s.bytes = append(s.bytes, str...)
	s.index.add(hash, n, func(n uint32) uint64 { return maphash.Bytes(s.seed, s.symbolAt(n)) })
	return n
}

// newDecodedLookup returns a function that looks up symbols as a receiver would decode them. An
// unknown string maps to an out-of-range number.
func (s *symbolTable) newDecodedLookup() (ref func(str []byte) uint64) {
	list, _ := parseSymbols(s.bytes)
	numbers := make(map[string]uint64, len(list))
	for i, str := range list {
		numbers[str] = uint64(i)
	}

	return func(str []byte) uint64 {
		if n, known := numbers[string(str)]; known {
			return n
		}
		return uint64(len(list))
	}
}

// newAppendingLookup returns a function that appends each distinct string as a new symbol, because
// the existing symbols may be corrupt.
func (s *symbolTable) newAppendingLookup() (ref func(str []byte) uint64) {
	numbers := map[string]uint64{"": 0}
	return func(str []byte) uint64 {
		n, known := numbers[string(str)]
		if !known {
			n = uint64(len(s.offsets))
			numbers[string(str)] = n
			s.offsets = append(s.offsets, uint32(len(s.bytes)))
			s.bytes = appendMessage(s.bytes, 4, str)
		}
		return n
	}
}

// symbolAt returns the string with number n.
func (s *symbolTable) symbolAt(n uint32) []byte {
	b := s.bytes[s.offsets[n]+1:]
	size, head := binary.Uvarint(b)
	return b[head : head+int(size)]
}

// appendRefs appends the two references of a pair of the table in use, packed.
func (s *symbolTable) appendRefs(b []byte, p pair) []byte {
	refs, known := s.pairs.find(uint64(p) + 1)
	if !known {
		name, value := s.table.pairs.decodeLabel(p)
		refs = uint64(s.intern(name))<<32 | uint64(s.intern(value))
		s.pairs.add(uint64(p)+1, refs)
	}

	name := refs >> 32
	value := refs & (1<<32 - 1)
	if name < 0x80 && value < 0x80 {
		return append(b, byte(name), byte(value))
	}
	return appendVarint(appendVarint(b, name), value)
}

// shortRefs is an entry of a direct-mapped cache that holds the encoded references of a pair, if
// they fit in refsSize bytes.
type shortRefs struct {
	pair  pair
	bytes uint32 // in native byte order
	size  uint8  // valid bytes; 0: empty entry
}

// encodeShortRefs returns the references of a pair of the current table, or an empty entry if they
// exceed refsSize bytes.
func (s *symbolTable) encodeShortRefs(p pair) shortRefs {
	var memory [2 * binary.MaxVarintLen32]byte
	b := s.appendRefs(memory[:0], p)
	if len(b) > refsSize {
		return shortRefs{}
	}
	return shortRefs{pair: p, bytes: binary.NativeEndian.Uint32(memory[:]), size: uint8(len(b))}
}

// cacheMetadata encodes the metadata field of a family into s.metadata.
func (s *symbolTable) cacheMetadata(t *Table, family uint32) {
	s.metadata = s.metadata[:0]
	if family != 0 {
		s.metadata = s.appendMetadata2(s.metadata, &t.families.list[family])
	}
}

// appendMetadata2 appends md as the metadata field of a 2.0 series.
func (s *symbolTable) appendMetadata2(b []byte, md *telemetry.Metadata) []byte {
	b, at := beginField(b, makeTag(5, wireBytes), 1)
	b = appendVarint(append(b, makeTag(1, wireVarint)), metricType(md.Type))
	b = appendVarint(append(b, makeTag(3, wireVarint)), uint64(s.intern([]byte(md.Help))))
	b = appendVarint(append(b, makeTag(4, wireVarint)), uint64(s.intern([]byte(md.Unit))))
	return endField(b, at, 1)
}

// A pairCache caches the references of the pairs used in a block. It is an open-addressing table
// keyed by pair + 1, where 0 marks a free slot.
type pairCache struct {
	slots []struct{ key, refs uint64 }
	used  int
}

// find returns the two references of a key.
func (c *pairCache) find(key uint64) (refs uint64, ok bool) {
	if len(c.slots) == 0 {
		return 0, false
	}

	mask := uint64(len(c.slots) - 1)
	for i := hashKey(key) & mask; c.slots[i].key != 0; i = (i + 1) & mask {
		if c.slots[i].key == key {
			return c.slots[i].refs, true
		}
	}
	return 0, false
}

// add stores a key that is not there yet. The table stays at most half full.
func (c *pairCache) add(key, refs uint64) {
	if 2*(c.used+1) > len(c.slots) {
		old := c.slots
		*c = pairCache{slots: make([]struct{ key, refs uint64 }, max(256, 2*len(old)))}
		for _, s := range old {
			if s.key != 0 {
				c.add(s.key, s.refs)
			}
		}
	}

	mask := uint64(len(c.slots) - 1)
	i := hashKey(key) & mask
	for c.slots[i].key != 0 {
		i = (i + 1) & mask
	}
	c.slots[i] = struct{ key, refs uint64 }{key, refs}
	c.used++
}

// reset empties the table and keeps its memory.
func (c *pairCache) reset() {
	clear(c.slots)
	c.used = 0
}

// hashKey scatters adjacent keys (Fibonacci hashing).
func hashKey(key uint64) uint64 { return key * 0x9E3779B97F4A7C15 >> 20 }
