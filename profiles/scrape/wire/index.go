package wire

// An idIndex maps the ID of a function or location to its index. IDs are usually 1, 2, 3, …, but
// may be arbitrary.
type idIndex struct {
	dense  []uint32 // index + 1, by ID; 0: none
	sparse map[uint64]uint32
}

// maxDenseID bounds the size of the dense table.
const maxDenseID = 1 << 20

func (n *idIndex) reset() {
	clear(n.dense)
	n.dense = n.dense[:0]
	clear(n.sparse)
}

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

// find returns the index for id, or -1.
func (n *idIndex) find(id uint64) int {
	if id < uint64(len(n.dense)) {
		return int(n.dense[id]) - 1
	}
	return int(n.sparse[id]) - 1
}
