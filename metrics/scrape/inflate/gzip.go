package inflate

import (
	"bytes"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"time"
)

// Errors returned by Gzip. Truncated input yields io.ErrUnexpectedEOF.
var (
	ErrLimit    = errors.New("output reaches its limit")
	ErrLate     = errors.New("deadline exceeded while a body was inflated")
	ErrHeader   = errors.New("invalid gzip header")
	ErrChecksum = errors.New("invalid gzip checksum")
	ErrCorrupt  = errors.New("corrupt deflate stream")
)

// Bounds limit the cost of one body.
type Bounds struct {
	Bytes    int       // output size at which the body is rejected
	Deadline time.Time // zero: none
}

// A Decoder inflates one body at a time. The zero value is ready to use. Its tables take about 24
// KB and are reused.
type Decoder struct {
	bitReader
	bounds Bounds

	out   []byte // output buffer, at full capacity
	w     int    // bytes written to out
	start int    // of this member: matches reach no further back

	lit     [litTable]entry
	dist    [distTable]entry
	codes   [codeTable]entry
	lengths [maxLit + maxDist]uint8 // of the codes of a block
	builder tableBuilder
	isFixed bool // lit and dist hold the fixed codes
}

// Gzip inflates the gzip members in src into dst, or into a new slice if dst is too small. It
// returns the output so far even on error.
func (d *Decoder) Gzip(dst, src []byte, b Bounds) ([]byte, error) {
	d.bounds = b
	d.out = dst[:cap(dst)]
	d.w = 0
	d.presizeOutput(src)

	err := d.inflateMembers(src)
	out := d.out[:d.w]

	// The decoder is reused, and must not keep the caller's slices alive.
	d.out = nil
	d.bitReader = bitReader{}
	return out, err
}

// maxPresizeRatio bounds the initial output buffer relative to the input. Expositions compress by a
// factor of 10 to 30.
const maxPresizeRatio = 64

// presizeOutput allocates the expected output size. The last four bytes of src hold the size of the
// last member, which is usually the only one.
func (d *Decoder) presizeOutput(src []byte) {
	if len(src) < 4 {
		return
	}

	want := int(binary.LittleEndian.Uint32(src[len(src)-4:]))
	want = min(max(want, 4*len(src)), maxPresizeRatio*len(src), d.bounds.Bytes) + 2*slack
	if len(d.out) < want {
		d.out = make([]byte, want)
	}
}

// inflateMembers inflates one member after the other.
//
//	| header | deflate stream | crc32 uint32 | size uint32, modulo 2³² |
func (d *Decoder) inflateMembers(src []byte) error {
	if len(src) == 0 {
		return io.ErrUnexpectedEOF
	}

	for at := 0; at < len(src); {
		n, err := parseHeader(src[at:])
		if err != nil {
			return err
		}

		d.start = d.w
		d.seek(src, at+n)
		if err := d.inflateStream(); err != nil {
			return err
		}

		at = d.offset()
		if len(src)-at < 8 {
			return io.ErrUnexpectedEOF
		}
		member := d.out[d.start:d.w]
		if binary.LittleEndian.Uint32(src[at:]) != crc32.ChecksumIEEE(member) ||
			binary.LittleEndian.Uint32(src[at+4:]) != uint32(len(member)) {
			return ErrChecksum
		}
		at += 8
	}
	return nil
}

// Flags of a header: which parts follow its first ten bytes.
const (
	hasChecksum = 1 << (iota + 1)
	hasExtra
	hasName
	hasComment
)

// maxText is how long a name or a comment may be, with the zero at its end.
// compress/gzip has the same limit.
const maxText = 512

// parseHeader reads the header of a member and returns its length.
//
//	| 1f 8b 8 | flags | time uint32 | 2 | n uint16, extra [n] | name 0 | comment 0 | crc16 |
func parseHeader(b []byte) (n int, err error) {
	if len(b) < 10 {
		return 0, io.ErrUnexpectedEOF
	}
	if b[0] != 0x1f || b[1] != 0x8b || b[2] != 8 {
		return 0, ErrHeader
	}

	flags := b[3]
	n = 10
	if flags&hasExtra != 0 {
		if len(b) < n+2 {
			return 0, io.ErrUnexpectedEOF
		}
		n += 2 + int(binary.LittleEndian.Uint16(b[n:]))
	}

	for _, text := range []byte{hasName, hasComment} {
		if flags&text == 0 {
			continue
		}
		if n >= len(b) {
			return 0, io.ErrUnexpectedEOF
		}
		i := bytes.IndexByte(b[n:min(n+maxText, len(b))], 0)
		if i < 0 {
			return 0, ErrHeader
		}
		n += i + 1
	}

	if flags&hasChecksum != 0 {
		if len(b) < n+2 {
			return 0, io.ErrUnexpectedEOF
		}
		if binary.LittleEndian.Uint16(b[n:]) != uint16(crc32.ChecksumIEEE(b[:n])) {
			return 0, ErrHeader
		}
		n += 2
	}

	if n > len(b) {
		return 0, io.ErrUnexpectedEOF
	}
	return n, nil
}
