package inflate

import "encoding/binary"

// A bitReader reads the bits of a slice, least significant first. It loads eight bytes at once, so
// near the end it switches to a zero-padded copy. isPastEnd detects reads from the padding.
type bitReader struct {
	src    []byte
	in     []byte // current source: src or tail
	p      int    // index in in of the next byte to load
	off    int    // of in[0] in src
	inTail bool   // in is tail

	bits uint64 // the next n bits; higher bits are either correct or zero
	n    uint64

	tail [tailBytes]byte
}

const (
	// lookaheadBytes is how far beyond p two consecutive fills may load.
	lookaheadBytes = 16

	// padding is the number of zeros after the input. It covers all loads before the end is
	// detected.
	padding = lookaheadBytes + 8

	tailBytes = lookaheadBytes + 8 + padding
)

// seek continues reading at src[at].
func (r *bitReader) seek(src []byte, at int) {
	r.src = src
	r.in = src
	r.p = at
	r.off = 0
	r.inTail = false

	r.bits = 0
	r.n = 0
}

// offset returns the position of the next bit in src, rounded up to a whole byte. It may exceed
// len(src).
func (r *bitReader) offset() int { return r.off + r.p - int(r.n>>3) }

// isPastEnd reports whether bits beyond the end of src were read.
func (r *bitReader) isPastEnd() bool { return r.offset() > len(r.src) }

// ensureInput switches to the tail if fewer than lookaheadBytes remain. It returns false if the
// tail is exhausted too.
func (r *bitReader) ensureInput() bool {
	if r.p <= len(r.in)-lookaheadBytes {
		return true
	}
	if r.inTail {
		return false
	}

	// The whole bytes in bits are loaded again from the tail.
	r.off = r.p - int(r.n>>3)
	r.n &= 7
	r.bits &= 1<<r.n - 1

	rest := copy(r.tail[:], r.src[r.off:])
	clear(r.tail[rest:])
	r.in = r.tail[:rest+padding]
	r.p = 0
	r.inTail = true
	return true
}

// fill makes at least 56 bits available. A successful ensureInput allows two calls.
func (r *bitReader) fill() {
	r.bits |= binary.LittleEndian.Uint64(r.in[r.p:]) << (r.n & 63)
	r.p += int((63 - r.n) >> 3)
	r.n |= 56
}

// readBits consumes count bits, which fill must have made available.
func (r *bitReader) readBits(count uint64) int {
	v := r.bits & (1<<(count&63) - 1)
	r.bits >>= count & 63
	r.n -= count
	return int(v)
}
