// Package keyindex finds the position of a 64-bit key in a list. Lists of targets are indexed again
// at each change, which this does with less time and garbage than a map; see BenchmarkFill.
package keyindex

import (
	"math/bits"
	"math/rand/v2"
)

// multiplier is random, so that no list of keys collides in every process.
var multiplier = rand.Uint64() | 1

// An Index numbers distinct keys in the order in which they are added. The zero value is empty and
// has no capacity.
type Index[K ~uint64] struct {
	keys  []K
	slots []int32 // a hash table with linear probing: a position plus 1, or 0 if the slot is free
}

// New returns an Index for at most capacity keys.
func New[K ~uint64](capacity int) Index[K] {
	return Index[K]{keys: make([]K, 0, capacity), slots: make([]int32, countSlots(capacity))}
}

// Reset makes x an empty Index for at most capacity keys. It reuses the memory of x, which no copy
// of x may read any more, unless that is too little or far too much.
func (x *Index[K]) Reset(capacity int) {
	if cap(x.keys) < capacity || cap(x.keys) > 2*capacity || x.slots == nil {
		*x = New[K](capacity + capacity/64)
		return
	}

	x.keys = x.keys[:0]
	clear(x.slots)
}

// Reuse is like Reset, but never gives up memory. It serves lists of different sizes in turn.
func (x *Index[K]) Reuse(capacity int) {
	if cap(x.keys) < capacity || x.slots == nil {
		*x = New[K](capacity)
		return
	}

	x.keys = x.keys[:0]
	x.slots = x.slots[:countSlots(capacity)]
	clear(x.slots)
}

func countSlots(capacity int) int { return 1 << bits.Len(uint(capacity*3/2)) }

// Add gives a new key the next position. It returns false if the key has one already.
func (x *Index[K]) Add(key K) bool {
	slot := x.findSlot(key)
	if *slot != 0 {
		return false
	}
	if len(x.keys) == cap(x.keys) {
		panic("BUG: the index is full")
	}

	x.keys = append(x.keys, key)
	*slot = int32(len(x.keys))
	return true
}

// Find returns the position of a key.
func (x Index[K]) Find(key K) (position int, ok bool) {
	if len(x.keys) == 0 {
		return -1, false
	}
	position = int(*x.findSlot(key)) - 1
	return position, position >= 0
}

// Contains reports whether a key has been added.
func (x Index[K]) Contains(key K) bool {
	_, ok := x.Find(key)
	return ok
}

// findSlot returns the slot of a key, or the free slot that it would get.
func (x Index[K]) findSlot(key K) *int32 {
	mixed := uint64(key) * multiplier
	for i, _ := bits.Mul64((mixed^mixed>>32)*multiplier, uint64(len(x.slots))); ; i++ {
		if slot := &x.slots[i&uint64(len(x.slots)-1)]; *slot == 0 || x.keys[*slot-1] == key {
			return slot
		}
	}
}
