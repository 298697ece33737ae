package receive

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/golang/snappy"
	"github.com/klauspost/compress/flate"
	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zlib"

	"github.com/divvy-collector/divvy/base/memory"
)

var (
	errTooLarge = errors.New("the body is too large: send less at a time, or raise max_send_message_size")
	errBusy     = errors.New("too many requests at once: retry later")
	errEncoding = errors.New("unknown Content-Encoding: use gzip, deflate, snappy or none")
)

// A bodyPool limits and reuses the memory of all request bodies. The zero value is ready to use.
type bodyPool struct {
	used atomic.Int64
	free sync.Pool // of []byte
}

// The limits of a bodyPool.
const (
	maxPoolBodies    = 3        // of maximum size: one compressed, its decompressed form, and space for others
	initialBodyBytes = 32 << 10 // the first allocation of a buffer
	maxReusedBytes   = 4 << 20  // larger buffers are not reused
)

// A bodyBuffer holds a request body. It must be freed, and must not be used afterwards.
type bodyBuffer struct {
	pool     *bodyPool
	max      int // size limit in bytes
	bytes    []byte
	held     int64               // bytes counted in pool.used
	reserved *memory.Reservation // of the request
}

// newBuffer returns an empty buffer that is limited to max bytes.
func (p *bodyPool) newBuffer(max int, reserved *memory.Reservation) *bodyBuffer {
	b := &bodyBuffer{pool: p, max: max, reserved: reserved}
	if old, ok := p.free.Get().(*[]byte); ok {
		b.bytes = (*old)[:0]
		b.held = int64(cap(*old))
		p.used.Add(b.held)
		reserved.Force(cap(*old))
	}
	return b
}

// free returns the memory to the pool.
func (b *bodyBuffer) free() {
	b.pool.used.Add(-b.held)
	if cap(b.bytes) > 0 && cap(b.bytes) <= maxReusedBytes {
		b.pool.free.Put(&b.bytes)
	}
}

// grow ensures a capacity of n bytes. It fails if that would exceed a memory limit.
func (b *bodyBuffer) grow(n int) (err error) {
	if n <= cap(b.bytes) {
		return nil
	}

	more := int64(n - cap(b.bytes))
	if b.pool.used.Add(more) > maxPoolBodies*int64(max(b.max, maxReusedBytes)) {
		b.pool.used.Add(-more)
		return errBusy
	}

	b.held += more
	b.bytes, err = b.reserved.Enlarge(b.bytes, n)
	return err
}

// readRequest reads the body of req, and decompresses every Content-Encoding except snappy.
func (b *bodyBuffer) readRequest(req *http.Request) error {
	if req.ContentLength > int64(b.max) {
		return errTooLarge
	}

	// The extra byte detects a body that is too large.
	in := io.LimitReader(req.Body, int64(b.max)+1)
	var err error
	switch strings.ToLower(strings.TrimSpace(req.Header.Get("Content-Encoding"))) {
	case "", "identity", "snappy":
	case "gzip", "x-gzip":
		in, err = gzip.NewReader(in)
	case "deflate":
		in, err = newDeflateReader(in)
	default:
		err = errEncoding
	}
	if err != nil {
		return fmt.Errorf("decompress body: %w", err)
	}

	for {
		if len(b.bytes) == cap(b.bytes) {
			size := min(max(initialBodyBytes, 2*cap(b.bytes)), max(initialBodyBytes, b.max+1))
			if err := b.grow(size); err != nil {
				return err
			}
		}

		n, err := in.Read(b.bytes[len(b.bytes):cap(b.bytes)])
		b.bytes = b.bytes[:len(b.bytes)+n]
		switch {
		case len(b.bytes) > b.max:
			return errTooLarge
		case err == io.EOF:
			return nil
		case err != nil:
			return fmt.Errorf("read body: %w", err)
		}
	}
}

// newDeflateReader decompresses the deflate encoding. The standard requires a zlib wrapper, but
// some senders omit it.
func newDeflateReader(in io.Reader) (io.Reader, error) {
	var head [2]byte
	n, err := io.ReadFull(in, head[:])
	if err != nil {
		return nil, err
	}

	whole := io.MultiReader(bytes.NewReader(head[:n]), in)
	if head[0]&0x0f == 8 && (int(head[0])<<8|int(head[1]))%31 == 0 {
		return zlib.NewReader(whole)
	}
	return flate.NewReader(whole), nil
}

// maxSnappyRatio bounds the compression ratio of a Snappy block: a copy of 64 bytes is encoded in
// three.
const maxSnappyRatio = 22

// decodeSnappy decompresses a Snappy block into the buffer.
func (b *bodyBuffer) decodeSnappy(block []byte) error {
	n, err := snappy.DecodedLen(block)
	switch {
	case err != nil:
		return fmt.Errorf("decompress Snappy: %w", err)
	case n > b.max:
		return errTooLarge
	case n > maxSnappyRatio*len(block):
		return fmt.Errorf("decompress Snappy: %d bytes cannot hold %d", len(block), n)
	}

	if err := b.grow(n); err != nil {
		return err
	}

	b.bytes, err = snappy.Decode(b.bytes[:cap(b.bytes)], block)
	if err != nil {
		return fmt.Errorf("decompress Snappy: %w", err)
	}
	return nil
}

// cutLine returns the first line of b without its line ending, and the rest.
func cutLine(b []byte) (line, rest []byte) {
	line, rest, _ = bytes.Cut(b, []byte{'\n'})
	return bytes.TrimSuffix(line, []byte{'\r'}), rest
}
