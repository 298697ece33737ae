package inflate

import (
	"encoding/binary"
	"io"
	"time"
)

// inflateStream inflates the blocks of one deflate stream.
//
//	| last 1 | type 2 | block |
func (d *Decoder) inflateStream() error {
	for last := false; !last; {
		if !d.ensureInput() {
			return io.ErrUnexpectedEOF
		}
		d.fill()
		last = d.readBits(1) == 1

		err := d.inflateBlock(d.readBits(2))
		switch {
		case d.isPastEnd():
			return io.ErrUnexpectedEOF
		case err != nil:
			return err
		case d.w >= d.bounds.Bytes:
			return ErrLimit
		}

		if err := d.checkDeadline(); err != nil {
			return err
		}
	}
	return nil
}

func (d *Decoder) inflateBlock(kind int) error {
	switch kind {
	case 0:
		return d.copyStoredBlock()
	case 1:
		d.buildFixedTables()
		return d.inflateHuffmanBlock()
	case 2:
		if err := d.readDynamicTables(); err != nil {
			return err
		}
		return d.inflateHuffmanBlock()
	}
	return ErrCorrupt
}

// checkDeadline returns an error if the deadline has passed.
func (d *Decoder) checkDeadline() error {
	if at := d.bounds.Deadline; !at.IsZero() && !time.Now().Before(at) {
		return ErrLate
	}
	return nil
}

// copyStoredBlock copies a block that is not compressed. It begins at a whole byte.
//
//	| length uint16 | ^length | bytes [length] |
func (d *Decoder) copyStoredBlock() error {
	at := d.offset()
	if len(d.src)-at < 4 {
		return io.ErrUnexpectedEOF
	}
	n := binary.LittleEndian.Uint16(d.src[at:])
	if binary.LittleEndian.Uint16(d.src[at+2:]) != ^n {
		return ErrCorrupt
	}

	at += 4
	if len(d.src)-at < int(n) {
		return io.ErrUnexpectedEOF
	}

	d.grow(int(n) + slack)
	d.w += copy(d.out[d.w:], d.src[at:at+int(n)])
	d.seek(d.src, at+int(n))
	return nil
}

// buildFixedTables builds the tables of the fixed Huffman codes, unless they are loaded: a block
// may be only ten bits long, and building takes microseconds.
func (d *Decoder) buildFixedTables() {
	if d.isFixed {
		return
	}

	for i := range maxLit {
		switch {
		case i < 144:
			d.lengths[i] = 8
		case i < 256:
			d.lengths[i] = 9
		case i < 280:
			d.lengths[i] = 7
		default:
			d.lengths[i] = 8
		}
	}
	for i := range maxDist {
		d.lengths[maxLit+i] = 5
	}

	if !d.buildTables(maxLit, maxDist) {
		panic("BUG: the fixed codes are invalid")
	}
	d.isFixed = true
}

// buildTables builds the decoding tables from d.lengths. It returns false if the lengths are
// invalid.
func (d *Decoder) buildTables(lits, dists int) bool {
	b := &d.builder
	return b.build(d.lit[:], litBits, d.lengths[:lits], litMeaning[:]) &&
		b.build(d.dist[:], distBits, d.lengths[lits:lits+dists], distMeaning[:])
}

// codeOrder is the order in which the lengths of the code length alphabet are stored.
var codeOrder = [maxCodes]uint8{16, 17, 18, 0, 8, 7, 9, 6, 10, 5, 11, 4, 12, 3, 13, 2, 14, 1, 15}

// readDynamicTables reads the Huffman codes of a block and builds their tables.
//
//	| lits-257 5 | dists-1 5 | codes-4 4 | lengths of codes 3 each | lengths |
func (d *Decoder) readDynamicTables() error {
	lits := 257 + d.readBits(5)
	dists := 1 + d.readBits(5)
	codes := 4 + d.readBits(4)
	if lits > 286 || dists > 30 {
		return ErrCorrupt
	}

	var order [maxCodes]uint8
	for i, s := range codeOrder[:codes] {
		if i%16 == 0 {
			if !d.ensureInput() {
				return io.ErrUnexpectedEOF
			}
			d.fill()
		}
		order[s] = uint8(d.readBits(3))
	}

	if !d.builder.build(d.codes[:], codeBits, order[:], codeMeaning[:]) {
		return ErrCorrupt
	}

	if err := d.readLengths(lits + dists); err != nil {
		return err
	}

	d.isFixed = false
	if !d.buildTables(lits, dists) {
		return ErrCorrupt
	}
	return nil
}

// readLengths reads the lengths of count codes. Three symbols repeat: the last
// length 3 to 6 times, or zero 3 to 10 or 11 to 138 times.
func (d *Decoder) readLengths(count int) error {
	for i := 0; i < count; {
		if !d.ensureInput() {
			return io.ErrUnexpectedEOF
		}
		d.fill()

		e := d.codes[d.bits&(1<<codeBits-1)]
		if e&special != 0 {
			return ErrCorrupt
		}
		d.readBits(uint64(e & bitCountMask))

		length := uint8(e >> 16)
		var times int
		switch length {
		case 16:
			if i == 0 {
				return ErrCorrupt
			}
			length = d.lengths[i-1]
			times = 3 + d.readBits(2)
		case 17:
			length = 0
			times = 3 + d.readBits(3)
		case 18:
			length = 0
			times = 11 + d.readBits(7)
		default:
			d.lengths[i] = length
			i++
			continue
		}

		if i+times > count {
			return ErrCorrupt
		}
		for range times {
			d.lengths[i] = length
			i++
		}
	}
	return nil
}
