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
