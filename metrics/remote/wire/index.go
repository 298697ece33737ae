package wire

import "math/bits"

// A hashIndex finds entry numbers by the hash of their keys. It uses open addressing with linear
// probing and stores only the numbers: four bytes per slot, and no pointers for the garbage
// collector to scan. The caller stores and compares the keys.
//
// The zero value is an empty index.
type hashIndex struct {
	slots []uint32 // number + slotFirst, or slotEmpty or slotTombstone
	live  int      // slots that hold a number
	used  int      // live slots and tombstones
}

const (
	slotEmpty     = 0 // never used; probing stops
	slotTombstone = 1 // deleted; probing continues
	slotFirst     = 2 // the number 0
)

// find returns the number with this hash for which same returns true.
func (x *hashIndex) find(hash uint64, same func(n uint32) bool) (n uint32, ok bool) {
	if len(x.slots) == 0 {
		return 0, false
	}
	for i := x.firstSlot(hash); x.slots[i] != slotEmpty; i = x.nextSlot(i) {
		if s := x.slots[i]; s >= slotFirst && same(s-slotFirst) {
			return s - slotFirst, true
		}
	}
	return 0, false
}

// add stores n, which must not be present. hashOf is called for every number when the table grows.
func (x *hashIndex) add(hash uint64, n uint32, hashOf func(n uint32) uint64) {
	if 4*(x.used+1) > 3*len(x.slots) {
		x.rebuild(hashOf)
	}
	x.put(hash, n)
}

// put stores n in the first free slot. The table must not be full.
func (x *hashIndex) put(hash uint64, n uint32) {
	i := x.firstSlot(hash)
	for x.slots[i] >= slotFirst {
		i = x.nextSlot(i)
	}
	if x.slots[i] == slotEmpty {
		x.used++
	}
	x.slots[i] = n + slotFirst
	x.live++
}

// remove deletes n if it is present.
func (x *hashIndex) remove(hash uint64, n uint32) {
	if len(x.slots) == 0 {
		return
	}
	for i := x.firstSlot(hash); x.slots[i] != slotEmpty; i = x.nextSlot(i) {
		if x.slots[i] == n+slotFirst {
			x.slots[i] = slotTombstone
			x.live--
			return
		}
	}
}

// firstSlot returns the slot at which probing for hash starts. The size need not be a power of two,
// so the table can grow by less than double.
func (x *hashIndex) firstSlot(hash uint64) int {
	i, _ := bits.Mul64(hash, uint64(len(x.slots)))
	return int(i)
}

// nextSlot returns the slot after i, wrapping around.
func (x *hashIndex) nextSlot(i int) int {
	if i++; i < len(x.slots) {
		return i
	}
	return 0
}

// rebuild drops the tombstones and resizes the table to be half full.
func (x *hashIndex) rebuild(hashOf func(n uint32) uint64) {
	old := x.slots
	*x = hashIndex{slots: make([]uint32, max(16, 2*(x.live+1)))}
	for _, s := range old {
		if s >= slotFirst {
			x.put(hashOf(s-slotFirst), s-slotFirst)
		}
	}
}

// reset empties the table and keeps its memory.
func (x *hashIndex) reset() {
	clear(x.slots)
	x.live, x.used = 0, 0
}
