package pprofdelta

// An idIndex maps the ID of a function or location to its index. IDs are usually 1, 2, 3, …, but
// may be arbitrary.
type idIndex struct {
	dense  []uint32 // index + 1, by ID; 0: none
	sparse map[uint64]uint32
}

// maxDenseID bounds the size of the dense table.
const maxDenseID = 1 << 20

func (i *idIndex) reset() {
	clear(i.dense)
	i.dense = i.dense[:0]
	clear(i.sparse)
}

func (i *idIndex) set(id uint64, index int) {
	if id >= maxDenseID {
		if i.sparse == nil {
			i.sparse = map[uint64]uint32{}
		}
		i.sparse[id] = uint32(index) + 1
		return
	}

	for uint64(len(i.dense)) <= id {
		i.dense = append(i.dense, 0)
	}
	i.dense[id] = uint32(index) + 1
}

// find returns the index for id, or -1.
func (i *idIndex) find(id uint64) int {
	if id < uint64(len(i.dense)) {
		return int(i.dense[id]) - 1
	}
	return int(i.sparse[id]) - 1
}
