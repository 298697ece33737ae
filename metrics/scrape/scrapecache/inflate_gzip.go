package scrapecache

import (
	"bufio"
	"cmp"
	"encoding/binary"
	"errors"
	"io"
	"slices"
	"time"

	"github.com/klauspost/compress/gzip"
)

// The code in inflate*.go decompresses the gzip bodies of scrapes, from one slice into another.
//
// Invariant: hostile input uses no more memory and time than its GzipBounds allow.

// Errors returned by Gzip. Truncated input yields io.ErrUnexpectedEOF.
var (
	ErrLimit    = errors.New("output reaches its limit")
	ErrLate     = errors.New("deadline exceeded while a body was inflated")
	ErrHeader   = errors.New("invalid gzip header")
	ErrChecksum = errors.New("invalid gzip checksum")
	ErrCorrupt  = errors.New("corrupt deflate stream")
)

// GzipBounds limit the cost of one body.
type GzipBounds struct {
	Bytes    int       // output size at which the body is rejected
	Deadline time.Time // zero: none
}

const (
	// maxPresizeRatio bounds the initial output buffer relative to the input. Expositions compress by a
	// factor of 10 to 30.
	maxPresizeRatio = 64

	// deadlineCheckBytes is the input and the output between two readings of the clock. Both count,
	// because empty blocks take time without any output.
	deadlineCheckBytes = 256 << 10
)

// A GzipDecoder inflates one body at a time. The zero value is ready to use. Its buffers are reused.
type GzipDecoder struct {
	input    timedReader
	buffered bufio.Reader // the library has a fast path for this type
	stream   gzip.Reader
}

// Gzip inflates the gzip members in src into dst, or into a new slice if dst is too small. It
// returns the output so far even on error.
func (d *GzipDecoder) Gzip(dst, src []byte, b GzipBounds) ([]byte, error) {
	d.input = timedReader{rest: src, deadline: b.Deadline}
	d.buffered.Reset(&d.input)
	defer func() { d.input.rest = nil }() // the decoder must not keep the body alive

	out := slices.Grow(dst[:0], min(estimateSize(src), max(b.Bytes, 0)))
	err := d.stream.Reset(&d.buffered)
	if err == io.EOF {
		return out, io.ErrUnexpectedEOF
	}

	for err == nil {
		out = slices.Grow(out, 1)

		var n int
		n, err = d.stream.Read(out[len(out):cap(out)])
		out = out[:len(out)+n]
		if len(out) >= b.Bytes {
			return out, ErrLimit
		}
		err = cmp.Or(err, d.input.countWork(n))
	}
	return out, convertError(err)
}

// estimateSize returns the expected output size, with room for the read that finds its end. The last
// four bytes of src hold the size of the last member, which is usually the only one.
func estimateSize(src []byte) int {
	if len(src) < 4 {
		return 0
	}

	stated := int(binary.LittleEndian.Uint32(src[len(src)-4:]))
	return min(max(stated+1, 4*len(src)), maxPresizeRatio*len(src))
}

// convertError returns the error of this package for one of the library.
func convertError(err error) error {
	switch err {
	case io.EOF:
		return nil
	case gzip.ErrHeader:
		return ErrHeader
	case gzip.ErrChecksum:
		return ErrChecksum
	case io.ErrUnexpectedEOF, ErrLate:
		return err
	}
	return ErrCorrupt
}

// A timedReader reads a slice until a deadline.
type timedReader struct {
	rest      []byte
	deadline  time.Time // zero: none
	unchecked int       // bytes of work since the clock was read
}

func (r *timedReader) Read(p []byte) (int, error) {
	if len(r.rest) == 0 {
		return 0, io.EOF
	}

	n := copy(p, r.rest)
	r.rest = r.rest[n:]
	return n, r.countWork(n)
}

// countWork counts n bytes, and returns ErrLate if it finds that the deadline has passed.
func (r *timedReader) countWork(n int) error {
	r.unchecked += n
	if r.unchecked < deadlineCheckBytes || r.deadline.IsZero() {
		return nil
	}
	if !time.Now().Before(r.deadline) {
		return ErrLate
	}

	r.unchecked = 0
	return nil
}
