package journal

// A dataObject is one field of an entry.
type dataObject struct {
	offset uint64 // in the file
	*field
	value []byte // empty if it is not needed
}

// A dataCache is a set-associative cache of the data objects that many entries of a file share.
// Each set keeps its newest objects. The zero value is empty.
type dataCache struct {
	sets [][4]dataObject
}

const setBits = 9 // of the number of sets

// findSet returns the set of an offset, by multiplicative hashing.
func (c *dataCache) findSet(offset uint64) *[4]dataObject {
	return &c.sets[offset*0x9e3779b97f4a7c15>>(64-setBits)]
}

// get returns the object at an offset, or nil. It is valid until the next put.
func (c *dataCache) get(offset uint64) *dataObject {
	if c.sets == nil {
		return nil
	}

	set := c.findSet(offset)
	for i := range set {
		// A damaged entry may point to 0, the offset of unused elements.
		if set[i].offset == offset && set[i].field != nil {
			return &set[i]
		}
	}
	return nil
}

// put caches d, including its value if withValue is true.
func (c *dataCache) put(d dataObject, withValue bool) {
	if withValue && len(d.value) > maxCachedValue {
		return
	}
	if c.sets == nil {
		c.sets = make([][4]dataObject, 1<<setBits)
	}

	set := c.findSet(d.offset)
	value := set[len(set)-1].value[:0]
	if withValue {
		value = append(value, d.value...)
	}
	copy(set[1:], set[:])
	set[0] = dataObject{offset: d.offset, field: d.field, value: value}
}
