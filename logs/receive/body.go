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

	"github.com/divvy-collector/divvy/internal/memory"
)

var (
	errLarge    = errors.New("the body is too large: send less at a time, or raise max_send_message_size")
	errBusy     = errors.New("too many requests at once: send it again")
	errEncoding = errors.New("unknown Content-Encoding: use gzip, deflate, snappy or none")
)

// A room is the memory that all bodies share. The zero room is ready.
type room struct {
	used atomic.Int64
	free sync.Pool // of []byte
}

// What a room holds.
const (
	roomBodies = 3        // of the largest size: one in two forms, and place for others
	firstBytes = 32 << 10 // of a new body
	keptBytes  = 4 << 20  // of a body whose memory is used again
)

// A body is bytes of a request in a room. It must be freed, and is not used after that.
type body struct {
	room     *room
	max      int // bytes that it may have
	bytes    []byte
	held     int64               // bytes that are counted in the room
	reserved *memory.Reservation // of the request
}

// body returns an empty body that may have max bytes.
func (r *room) body(max int, reserved *memory.Reservation) *body {
	b := &body{room: r, max: max, reserved: reserved}
	if old, ok := r.free.Get().(*[]byte); ok {
		b.bytes = (*old)[:0]
		b.held = int64(cap(*old))
		r.used.Add(b.held)
		reserved.Force(cap(*old))
	}
	return b
}

// free gives the memory back.
func (b *body) free() {
	b.room.used.Add(-b.held)
	if cap(b.bytes) > 0 && cap(b.bytes) <= keptBytes {
		b.room.free.Put(&b.bytes)
	}
}

// grow makes room for n bytes in all, or refuses that.
func (b *body) grow(n int) (err error) {
	if n <= cap(b.bytes) {
		return nil
	}
	more := int64(n - cap(b.bytes))
	if b.room.used.Add(more) > roomBodies*int64(max(b.max, keptBytes)) {
		b.room.used.Add(-more)
		return errBusy
	}
	b.held += more
	b.bytes, err = b.reserved.Enlarge(b.bytes, n)
	return err
}

// read fills the body from a request. What has a Content-Encoding but snappy is unpacked.
func (b *body) read(req *http.Request) error {
	if req.ContentLength > int64(b.max) {
		return errLarge
	}
	// One byte more than may be tells a body that is too large.
	in := io.LimitReader(req.Body, int64(b.max)+1)
	var err error
	switch strings.ToLower(strings.TrimSpace(req.Header.Get("Content-Encoding"))) {
	case "", "identity", "snappy":
	case "gzip", "x-gzip":
		in, err = gzip.NewReader(in)
	case "deflate":
		in, err = inflate(in)
	default:
		err = errEncoding
	}
	if err != nil {
		return fmt.Errorf("unpack body: %w", err)
	}
	for {
		if len(b.bytes) == cap(b.bytes) {
			if err := b.grow(min(max(firstBytes, 2*cap(b.bytes)), max(firstBytes, b.max+1))); err != nil {
				return err
			}
		}
		n, err := in.Read(b.bytes[len(b.bytes):cap(b.bytes)])
		b.bytes = b.bytes[:len(b.bytes)+n]
		switch {
		case len(b.bytes) > b.max:
			return errLarge
		case err == io.EOF:
			return nil
		case err != nil:
			return fmt.Errorf("read body: %w", err)
		}
	}
}

// inflate reads deflate, which some senders put into zlib, as the standard says, and
// others do not.
func inflate(in io.Reader) (io.Reader, error) {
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

// maxSnappy is how much longer than packed a Snappy block can be: a copy of 64 bytes takes
// three.
const maxSnappy = 22

// unsnappy fills the body with what a Snappy block holds.
func (b *body) unsnappy(block []byte) error {
	n, err := snappy.DecodedLen(block)
	switch {
	case err != nil:
		return fmt.Errorf("unpack Snappy: %w", err)
	case n > b.max:
		return errLarge
	case n > maxSnappy*len(block):
		return fmt.Errorf("unpack Snappy: %d bytes cannot hold %d", len(block), n)
	}
	if err := b.grow(n); err != nil {
		return err
	}
	if b.bytes, err = snappy.Decode(b.bytes[:cap(b.bytes)], block); err != nil {
		return fmt.Errorf("unpack Snappy: %w", err)
	}
	return nil
}

// cutLine returns the first line of b without its end, and the rest.
func cutLine(b []byte) (line, rest []byte) {
	line, rest, _ = bytes.Cut(b, []byte{'\n'})
	return bytes.TrimSuffix(line, []byte{'\r'}), rest
}
