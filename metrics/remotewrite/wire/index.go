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
func (h *hashIndex) find(hash uint64, same func(n uint32) bool) (n uint32, ok bool) {
	if len(h.slots) == 0 {
		return 0, false
	}

	for i := h.firstSlot(hash); h.slots[i] != slotEmpty; i = h.nextSlot(i) {
		if s := h.slots[i]; s >= slotFirst && same(s-slotFirst) {
			return s - slotFirst, true
		}
	}
	return 0, false
}

// add stores n, which must not be present. hashOf is called for every number when the table grows.
func (h *hashIndex) add(hash uint64, n uint32, hashOf func(n uint32) uint64) {
	if 4*(h.used+1) > 3*len(h.slots) {
		h.rebuild(hashOf)
	}
	h.put(hash, n)
}

// put stores n in the first free slot. The table must not be full.
func (h *hashIndex) put(hash uint64, n uint32) {
	i := h.firstSlot(hash)
	for h.slots[i] >= slotFirst {
		i = h.nextSlot(i)
	}

	if h.slots[i] == slotEmpty {
		h.used++
	}
	h.slots[i] = n + slotFirst
	h.live++
}

// remove deletes n if it is present.
func (h *hashIndex) remove(hash uint64, n uint32) {
	if len(h.slots) == 0 {
		return
	}

	for i := h.firstSlot(hash); h.slots[i] != slotEmpty; i = h.nextSlot(i) {
		if h.slots[i] == n+slotFirst {
			h.slots[i] = slotTombstone
			h.live--
			return
		}
	}
}

// firstSlot returns the slot at which probing for hash starts. The size need not be a power of two,
// so the table can grow by less than double.
func (h *hashIndex) firstSlot(hash uint64) int {
	i, _ := bits.Mul64(hash, uint64(len(h.slots)))
	return int(i)
}

// nextSlot returns the slot after i, wrapping around.
func (h *hashIndex) nextSlot(i int) int {
	i++
	if i < len(h.slots) {
		return i
	}
	return 0
}

// rebuild drops the tombstones and resizes the table to be half full.
func (h *hashIndex) rebuild(hashOf func(n uint32) uint64) {
	old := h.slots
	*h = hashIndex{slots: make([]uint32, max(16, 2*(h.live+1)))}

	for _, s := range old {
		if s >= slotFirst {
			h.put(hashOf(s-slotFirst), s-slotFirst)
		}
	}
}

// reset empties the table and keeps its memory.
func (h *hashIndex) reset() {
	clear(h.slots)
	h.live = 0
	h.used = 0
}
