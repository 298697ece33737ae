package inflate

import (
	"encoding/binary"
	"io"
)

const (
	// slack is the space needed after w for one round of symbols: two literals and the longest
	// match, which is copied in whole chunks.
	slack = 2 + 258 + chunk

	chunk = 32

	// deadlineCheckBytes is the amount of output between two deadline checks.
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

// A stopReason is the reason why decodeSymbols returned.
type stopReason int

const (
	paused        stopReason = iota // stop was reached, or ensureInput is needed
	blockEnded                      // end-of-block symbol
	invalidSymbol                   // corrupt input
)

// decodeSymbols inflates until the output reaches stop or another stopReason applies. Its state is
// in local variables, which the compiler keeps in registers. One round is:
//
//	fill ─► literal? ─► literal? ─► literal or match ─► fill ─► distance ─► copy
//
// Two literals take at most 22 bits, a length 20 and a distance 28, so the 56 bits of a fill last
// until the next one.
func (d *Decoder) decodeSymbols(stop int) (end stopReason) {
	in := d.in
	out := d.out
	lit := &d.lit
	dist := &d.dist
	p := d.p
	w := d.w
	bits := d.bits
	n := d.n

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

	d.p = p
	d.w = w
	d.bits = bits
	d.n = n
	return end
}

// copyMatch copies length bytes from out[from:] to out[w:]. If the ranges overlap, the bytes in
// between repeat. It makes no calls, so that its caller keeps its registers.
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
