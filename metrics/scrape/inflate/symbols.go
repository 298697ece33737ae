package inflate

import (
	"encoding/binary"
	"io"
)

const (
	// slack is the room that must be behind w for one round of symbols: two
	// literals and the longest match, which is copied in whole chunks.
	slack = 2 + 258 + chunk

	chunk = 32

	// deadlineCheckBytes is how many bytes are written between two looks at the clock.
	deadlineCheckBytes = 256 << 10
)

// grow makes room for n more bytes.
func (d *Decoder) grow(n int) {
	if len(d.out)-d.w >= n {
		return
	}
	d.out = append(d.out[:d.w], make([]byte, max(n, d.w/2))...)
	d.out = d.out[:cap(d.out)]
}

// inflateHuffmanBlock inflates the symbols of a block.
func (d *Decoder) inflateHuffmanBlock() error {
	for {
		d.grow(2 * slack)
		stop := min(len(d.out)-slack, d.w+deadlineCheckBytes, d.bounds.Bytes)
		switch d.decodeSymbols(stop) {
		case blockEnded:
			return nil
		case invalidSymbol:
			return ErrCorrupt
		}
		if d.w >= d.bounds.Bytes {
			return ErrLimit
		}
		if err := d.checkDeadline(); err != nil {
			return err
		}
		if !d.ensureInput() {
			return io.ErrUnexpectedEOF
		}
	}
}

// A stopReason is why a run of symbols is over.
type stopReason int

const (
	paused        stopReason = iota // stop was reached, or the place from which on turn is needed
	blockEnded                      // the symbol for it came
	invalidSymbol                   // the input makes no sense
)

// decodeSymbols inflates until the output reaches stop, unless one of the other
// outcomes comes before. The state is in local variables, which the compiler
// keeps in registers; the input that it takes is
//
//	fill ─► literal? ─► literal? ─► literal or match ─► fill ─► distance ─► copy
//
// At most 22 bits are two literals and 20 a length, 28 a distance: a fill's 56
// are enough for what lies before the next.
func (d *Decoder) decodeSymbols(stop int) (end stopReason) {
	in, out, lit, dist := d.in, d.out, &d.lit, &d.dist
	p, w, bits, n := d.p, d.w, d.bits, d.n
	for p <= len(in)-lookaheadBytes && w < stop {
		bits |= binary.LittleEndian.Uint64(in[p:]) << (n & 63)
		p += int((63 - n) >> 3)
		n |= 56

		e := lit[bits&(1<<litBits-1)]
		for range 2 {
			if e&literal == 0 {
				break
			}
			out[w] = byte(e >> 16)
			w++
			bits >>= e & bitCountMask
			n -= uint64(e & bitCountMask)
			e = lit[bits&(1<<litBits-1)]
		}
		if e&link != 0 {
			bits >>= e & bitCountMask
			n -= uint64(e & bitCountMask)
			e = lit[uint64(e>>16)+bits&(1<<(e>>8&15)-1)]
		}
		taken := bits
		bits >>= e & bitCountMask
		n -= uint64(e & bitCountMask)
		if e&(literal|special) != 0 {
			if e&literal != 0 {
				out[w] = byte(e >> 16)
				w++
				continue
			}
			end = invalidSymbol
			if e&endOfBlock != 0 {
				end = blockEnded
			}
			break
		}
		length := e.matchValue(taken)

		bits |= binary.LittleEndian.Uint64(in[p:]) << (n & 63)
		p += int((63 - n) >> 3)
		n |= 56
		e = dist[bits&(1<<distBits-1)]
		if e&link != 0 {
			bits >>= e & bitCountMask
			n -= uint64(e & bitCountMask)
			e = dist[uint64(e>>16)+bits&(1<<(e>>8&15)-1)]
		}
		from := w - e.matchValue(bits)
		bits >>= e & bitCountMask
		n -= uint64(e & bitCountMask)
		if e&special != 0 || from < d.start {
			end = invalidSymbol
			break
		}
		copyMatch(out, from, w, length)
		w += length
	}
	d.p, d.w, d.bits, d.n = p, w, bits, n
	return end
}

// copyMatch copies length bytes from from to w. Where the two overlap, the bytes
// in between repeat. It calls nothing, so that its caller keeps its registers.
func copyMatch(out []byte, from, w, length int) {
	end := w + length
	for ; w < end && w-from >= chunk; w, from = w+chunk, from+chunk {
		move := [chunk]byte(out[from : from+chunk])
		*(*[chunk]byte)(out[w : w+chunk]) = move
	}
	for ; w < end; w++ {
		out[w] = out[from]
		from++
	}
}
