package timestamps

import "math"

// This file makes equal timestamps of log lines distinct, because receivers keep only
// one of several lines with the same text and time.
//
// A History has a fixed size. A timestamp that returns after eight other new timestamps is
// not recognized as a duplicate.

// size is the number of distinct timestamps in a History.
const size = 8

// A span is a timestamp and the nanoseconds after it that were assigned to its duplicates.
type span struct{ first, last int64 }

// A History holds the recent timestamps of a stream, in Unix ns. The zero value is empty.
// A History is not safe for concurrent use.
type History struct {
	spans   [size]span // ring buffer
	highest int64      // no span ends later
	used    uint8      // number of valid spans
	next    uint8      // index of the span to overwrite
	current uint8      // index of the span of the previous line
}

// Empty reports whether h has no timestamps.
func (h *History) Empty() bool { return h.used == 0 }

// Record adds ns without checking for duplicates.
func (h *History) Record(ns int64) {
	h.spans[h.next] = span{ns, ns}
	h.current = h.next
	h.next = (h.next + 1) % size
	h.used = min(h.used+1, size)
	h.highest = max(h.highest, ns)
}

// Assign records and returns the first timestamp from ns on that is not in h.
func (h *History) Assign(ns int64) int64 {
	free := ns
	for i := uint8(0); i < h.used && free <= h.highest; {
		if s := h.spans[i]; s.first <= free && free <= s.last && s.last < math.MaxInt64 {
			// The nanosecond after this span may be in another, so the search restarts.
			free = s.last + 1
			h.current = i
			i = 0
		} else {
			i++
		}
	}

	if free == ns {
		h.Record(ns)
		return ns
	}
	return h.Advance()
}

// Advance records and returns the timestamp of the previous line plus 1 ns. The History must
// not be empty.
func (h *History) Advance() int64 {
	s := &h.spans[h.current]
	s.last++
	h.highest = max(h.highest, s.last)
	return s.last
}
