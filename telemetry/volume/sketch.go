package volume

import (
	"math"
	"slices"
)

// A sketch has the smallest hashes of a set, in order. It estimates the size of a union of sets
// within about 3 %, and exactly below sketchSize.
type sketch []uint64

const sketchSize = 1024

// newSketch returns the sketch of hashes. It modifies the slice.
func newSketch(hashes []uint64) sketch {
	slices.Sort(hashes)
	hashes = slices.Compact(hashes)
	return slices.Clone(hashes[:min(len(hashes), sketchSize)])
}

func (s sketch) estimate() int64 {
	if len(s) < sketchSize {
		return int64(len(s))
	}
	return int64((sketchSize - 1) * (math.MaxUint64 / float64(s[sketchSize-1])))
}

// A sketchBuilder collects the hashes that may belong to a sketch.
type sketchBuilder struct {
	hashes []uint64
	limit  uint64 // greater hashes do not belong to it; 0: none is known
}

func (b *sketchBuilder) add(hash uint64) {
	if b.limit != 0 && hash >= b.limit {
		return
	}

	b.hashes = append(b.hashes, hash)
	if len(b.hashes) < 8*sketchSize {
		return
	}

	b.hashes = newSketch(b.hashes)
	if len(b.hashes) == sketchSize {
		b.limit = b.hashes[sketchSize-1]
	}
}

// mixHash makes sums of hashes independent of each other. It is the finaliser of SplitMix64.
func mixHash(h uint64) uint64 {
	h = (h ^ h>>30) * 0xbf58476d1ce4e5b9
	h = (h ^ h>>27) * 0x94d049bb133111eb
	return h ^ h>>31
}
