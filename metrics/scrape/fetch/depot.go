package fetch

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/divvy-collector/divvy/internal/memory"
)

// LargeBytes is the size above which a body needs a permit from Depot.Large. A hundred targets with
// endless bodies thus use as much memory as two.
const LargeBytes = 4 << 20

// LargePlaces is the maximum number of concurrent large bodies.
const LargePlaces = 2

// A Depot is a pool of page buffers. It is safe for concurrent use.
type Depot struct {
	Buffers
	Large chan struct{} // semaphore for large bodies
}

// NewDepot returns a depot without buffers.
func NewDepot() *Depot { return &Depot{Large: make(chan struct{}, LargePlaces)} }

// A buffer holds the response to one request.
type buffer struct {
	buf      []byte
	large    bool // holds a permit from Depot.Large
	reserved memory.Reservation
}

// newBuffer returns a buffer for the expected size. A small one is not worth a reservation.
func (d *Depot) newBuffer(r *Request) buffer {
	b := buffer{buf: d.Get(r.Size + headroomBytes), reserved: r.Memory.ReserveForScrape()}
	if cap(b.buf) > 1<<maxClass {
		b.reserved.Force(cap(b.buf))
	}
	return b
}

// growBuffer grows b to size bytes. A body that has hardly grown is always admitted.
func (d *Depot) growBuffer(b *buffer, size int, r *Request) error {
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
// body, or less than 1.
func (b *buffer) chooseSize(end int64) int {
	size := cap(b.buf)
	if len(b.buf) == size {
		size = nextCapacity(b.buf)
	}
	if !b.large {
		end = min(end, LargeBytes)
	}
	return max(size, int(end))
}

// needsPermit reports whether b must wait for Depot.Large before it gets the given size.
func (b *buffer) needsPermit(size int) bool {
	return size > LargeBytes && len(b.buf) >= LargeBytes && !b.large
}

// ReadPage reads a body with the announced length, which may be negative. Of r it uses Size, Limit
// and Memory. The caller sets the Encoding and the ContentType.
func (d *Depot) ReadPage(ctx context.Context, body io.Reader, length int64, r *Request) (Page, error) {
	b, end := d.newBuffer(r), min(length, r.Limit)+1
	var err error
	for more := true; more; {
		if b.needsPermit(b.chooseSize(end)) {
			select {
			case d.Large <- struct{}{}:
				b.large = true
			case <-ctx.Done():
				d.Discard(Page{buffer: b})
				return Page{}, fmt.Errorf("wait for memory for a large page: %w", ctx.Err())
			}
		}
		if err = d.growBuffer(&b, b.chooseSize(end), r); err != nil {
			break
		}
		limit := min(r.Limit, int64(cap(b.buf)))
		if !b.large {
			limit = min(limit, LargeBytes)
		}
		b.buf, err = d.ReadAll(body, b.buf, limit)
		more = errors.Is(err, ErrBodyLimit) && int64(len(b.buf)) < r.Limit
	}
	if err != nil {
		d.Discard(Page{buffer: b})
		return Page{}, err
	}
	return Page{Body: b.buf, buffer: b}, nil
}

// NewPage returns a page for a body that the caller has read into buf, a buffer from the depot.
// large indicates that it holds a permit from Depot.Large.
func NewPage(buf []byte, large bool, encoding Encoding, contentType string) Page {
	return Page{Body: buf, buffer: buffer{buf: buf, large: large}, Encoding: encoding, ContentType: contentType}
}

// Discard releases the memory of a page.
func (d *Depot) Discard(pg Page) {
	d.Put(pg.buf)
	if pg.reserved.Release(); pg.large {
		<-d.Large
	}
}
