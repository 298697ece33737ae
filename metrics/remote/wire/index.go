package wire

import "math/bits"

// A hashIndex finds numbers by the hash of what they stand for. It is a table
// with open addressing and linear probing that holds nothing but the numbers:
// four bytes per slot, nothing for the garbage collector to follow. Whoever
// uses it keeps the things themselves and compares them.
//
// The zero index is empty and ready.
type hashIndex struct {
	slots []uint32 // number + 2, or one of the two marks below
	live  int      // slots that hold a number
	used  int      // live slots and graves
}

const (
	slotEmpty     = 0 // nothing here and nothing behind
	slotTombstone = 1 // something was here: look further
	slotFirst     = 2 // the number 0
)

// find returns the number with this hash for which same answers true.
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

// add stores n, which must not be there yet. hashOf is asked for the hash of
// every number when the table has to grow.
func (x *hashIndex) add(hash uint64, n uint32, hashOf func(n uint32) uint64) {
	if 4*(x.used+1) > 3*len(x.slots) {
		x.rebuild(hashOf)
	}
	x.put(hash, n)
}

// put stores n in the first slot that is free. There is one.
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

// remove takes n out, if it is there.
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

// firstSlot returns the slot where a hash is looked for first. It needs no power of
// two, so a table that outgrows its slots need not become twice as large.
func (x *hashIndex) firstSlot(hash uint64) int {
	i, _ := bits.Mul64(hash, uint64(len(x.slots)))
	return int(i)
}

// nextSlot returns the slot behind i.
func (x *hashIndex) nextSlot(i int) int {
	if i++; i < len(x.slots) {
		return i
	}
	return 0
}

// rebuild drops the graves and makes the table half full.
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
