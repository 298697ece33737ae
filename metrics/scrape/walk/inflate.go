package walk

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/divvy-collector/divvy/internal/protopage"
	"github.com/divvy-collector/divvy/metrics/scrape/fetch"
	"github.com/divvy-collector/divvy/metrics/scrape/inflate"
)

// errZstd is clearer than the parse error that such a body would cause.
var errZstd = errors.New("target responded with zstd, which was not requested")

// inflateBody decompresses body into the walk's scratch space. The limit on the size
// holds for what comes out, so a bomb is not unpacked further than that; and
// the deadline stops one that unpacks slowly.
func (w *Walk) inflateBody(deadline time.Time, body []byte) ([]byte, error) {
	if w.decoder == nil {
		w.decoder = new(inflate.Decoder)
	}
	w.reserved = w.visit.Budget.ReserveForScrape()
	limit := int(min(w.rules.Limits.MaxBody(), math.MaxInt))
	last := int(w.memory.pageBytes)
	size := min(limit, max(last+last/4, smallPageBytes))
	if last > smallPageBytes && size > cap(w.inflated) {
		w.reserved.Force(size)
	}
	b, err := w.decoder.Gzip(w.inflated, body, inflate.Bounds{Bytes: size, Deadline: deadline})
	for errors.Is(err, inflate.ErrLimit) && size < limit {
		// The last four bytes have the size, unless the body has several members.
		size = min(limit, max(2*size, 1+int(binary.LittleEndian.Uint32(body[len(body)-4:]))))
		w.reserved.Release()
		if err := w.reserved.Grow(size + size/2); err != nil { // a buffer that grows is there twice
			w.rejected = true
			return nil, err
		}
		b, err = w.decoder.Gzip(b, body, inflate.Bounds{Bytes: size, Deadline: deadline})
	}
	w.inflated = b
	switch {
	case errors.Is(err, inflate.ErrLimit):
		return nil, fetch.ErrBodyLimit
	case errors.Is(err, inflate.ErrLate):
		return nil, fmt.Errorf("%w (scrape_timeout: %s)", err, w.target.Timeout)
	case err != nil:
		return nil, fmt.Errorf("inflate body: %w", err)
	}
	return b, nil
}

// smallPageBytes is the size up to which a page is decompressed without a memory reservation.
const smallPageBytes = 1 << 20

// maxRetainedBytes is the size up to which scratch buffers are kept between scrapes.
const maxRetainedBytes = 16 << 20

// A scratch is the reusable memory for decoding pages.
type scratch struct {
	decoder  *inflate.Decoder // nil: no body was compressed yet
	inflated []byte
	protobuf *protopage.Parser // nil: no body was in protobuf yet
}

// shrink gives up a buffer that an unusually large body has left.
func (s *scratch) shrink(pageBytes int) {
	if pageBytes >= smallPageBytes/2 { // the parser points into the page, whose buffer may be unmapped
		s.protobuf = nil
	}
	if cap(s.inflated) > maxRetainedBytes {
		s.inflated = nil
	}
}
