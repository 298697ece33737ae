package wire

// An idIndex finds the place of a thing by the number that a profile gives it.
// Numbers are mostly 1, 2, 3, …, and may be any.
type idIndex struct {
	dense  []uint32 // place + 1, by number; 0: none
	sparse map[uint64]uint32
}

// maxDenseID bounds what a table of low numbers takes.
const maxDenseID = 1 << 20

// reset forgets all numbers.
func (n *idIndex) reset() {
	clear(n.dense)
	n.dense = n.dense[:0]
	clear(n.sparse)
}

// set gives a thing at a place its number.
func (n *idIndex) set(id uint64, index int) {
	if id >= maxDenseID {
		if n.sparse == nil {
			n.sparse = map[uint64]uint32{}
		}
		n.sparse[id] = uint32(index) + 1
		return
	}
	for uint64(len(n.dense)) <= id {
		n.dense = append(n.dense, 0)
	}
	n.dense[id] = uint32(index) + 1
}

// find returns the place of the thing with a number, or -1.
func (n *idIndex) find(id uint64) int {
	if id < uint64(len(n.dense)) {
		return int(n.dense[id]) - 1
	}
	return int(n.sparse[id]) - 1
}
