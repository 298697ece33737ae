package fetch

import (
	"context"
	"errors"
	"io"

	"github.com/divvy-collector/divvy/base/memory"
)

// LargeBytes is the size up to which a buffer gets the announced length of a body before any of it
// has arrived.
const LargeBytes = 4 << 20

// A PagePool is a pool of page buffers. It is safe for concurrent use.
type PagePool struct {
	Buffers
}

// NewPagePool returns a pool without buffers.
func NewPagePool() *PagePool { return &PagePool{} }

// A buffer holds the response to one request.
type buffer struct {
	buf      []byte
	reserved memory.Reservation
}

// newBuffer returns a buffer for the expected size. A small one is not worth a reservation.
func (d *PagePool) newBuffer(r *Request) buffer {
	b := buffer{buf: d.Get(r.Size + headroomBytes), reserved: r.Memory.ReserveForScrape()}
	if cap(b.buf) > 1<<maxClass {
		b.reserved.Force(cap(b.buf))
	}
	return b
}

// growBuffer grows b to size bytes. A body that has hardly grown is always admitted.
func (d *PagePool) growBuffer(b *buffer, size int, r *Request) error {
	if size <= cap(b.buf) {
		return nil
	}

	if size <= 2*min(r.Size+headroomBytes, 1<<maxClass) {
		b.reserved.Force(size)
	} else if err := b.reserved.Grow(size); err != nil {
		return err
	}

	b.reserved.Shrink(cap(b.buf))
	b.buf = d.Grow(b.buf, size)
	return nil
}

// chooseSize returns the capacity that b needs for the next read. end is the announced end of the
// body, or less than 1. A large one is believed only as far as the data that has arrived supports it.
func (b *buffer) chooseSize(end int64) int {
	if len(b.buf) < cap(b.buf) {
		return max(cap(b.buf), int(min(end, LargeBytes)))
	}

	const maxAdvance = 8 // times the bytes that have arrived
	believed := min(end, max(LargeBytes, maxAdvance*int64(len(b.buf))))
	return max(nextCapacity(b.buf), int(believed))
}

// ReadPage reads a body with the announced length, which may be negative. Of r it uses Size, Limit
// and Memory. The caller sets the Encoding and the ContentType.
func (d *PagePool) ReadPage(_ context.Context, body io.Reader, length int64, r *Request) (Page, error) {
	b := d.newBuffer(r)
	end := min(length, r.Limit) + 1

	var err error
	for more := true; more; {
		err = d.growBuffer(&b, b.chooseSize(end), r)
		if err != nil {
			break
		}

		b.buf, err = d.ReadAll(body, b.buf, min(r.Limit, int64(cap(b.buf))))
		more = errors.Is(err, ErrBodyLimit) && int64(len(b.buf)) < r.Limit
	}

	if err != nil {
		d.Discard(Page{buffer: b})
		return Page{}, err
	}
	return Page{Body: b.buf, buffer: b}, nil
}

// Discard releases the memory of a page.
func (d *PagePool) Discard(pg Page) {
	d.Put(pg.buf)
	pg.reserved.Release()
}
