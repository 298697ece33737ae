package scrapecache

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"

	"github.com/divvy-collector/divvy/base/memory"
	"github.com/divvy-collector/divvy/metrics/scrape/fetch"
)

// errZstd is clearer than the parse error that such a body would cause.
var errZstd = errors.New("target responded with zstd, which was not requested")

// smallPageBytes is the size up to which a page is decompressed without a memory reservation.
const smallPageBytes = 1 << 20

// maxRetainedBytes is the size up to which scratch buffers are kept between scrapes.
const maxRetainedBytes = 16 << 20

// An inflater decompresses bodies into a reusable buffer, within the memory budget.
type inflater struct {
	decoder  *GzipDecoder // nil until the first compressed body
	buf      []byte
	reserved memory.Reservation // for buf, until release
	rejected bool               // the budget has rejected the current body
}

// decodeBody returns the uncompressed body of v, which is valid until release.
func (i *inflater) decodeBody(v *Visit) ([]byte, error) {
	switch v.Page.Encoding {
	case fetch.Gzip:
		return i.inflateBody(v)
	case fetch.Zstd:
		return v.Page.Body, errZstd
	}
	return v.Page.Body, nil
}

// inflateBody decompresses a gzip body. The size limit applies to the output, which bounds a
// decompression bomb, and v.Deadline bounds the time.
func (i *inflater) inflateBody(v *Visit) ([]byte, error) {
	body := v.Page.Body
	if i.decoder == nil {
		i.decoder = new(GzipDecoder)
	}

	i.reserved = v.Budget.ReserveForScrape()
	limit := int(min(v.Rules.Limits.MaxBody(), math.MaxInt))
	last := int(v.Memory.pageBytes)
	size := min(limit, max(last+last/4, smallPageBytes))
	if last > smallPageBytes && size > cap(i.buf) {
		i.reserved.Force(size)
	}

	b, err := i.decoder.Gzip(i.buf, body, GzipBounds{Bytes: size, Deadline: v.Deadline})
	for errors.Is(err, ErrLimit) && size < limit {
		// The last four bytes have the size, unless the body has several members.
		size = min(limit, max(2*size, 1+int(binary.LittleEndian.Uint32(body[len(body)-4:]))))
		i.reserved.Release()
		if err := i.reserved.Grow(size + size/2); err != nil { // the old and the new buffer coexist
			i.rejected = true
			return nil, err
		}
		b, err = i.decoder.Gzip(b, body, GzipBounds{Bytes: size, Deadline: v.Deadline})
	}
	i.buf = b

	switch {
	case errors.Is(err, ErrLimit):
		return nil, fetch.ErrBodyLimit
	case errors.Is(err, ErrLate):
		return nil, v.newSlowError()
	case err != nil:
		return nil, fmt.Errorf("inflate body: %w", err)
	}
	return b, nil
}

// release ends the reservation. It frees the buffer if that is oversized or freeBuffer is set.
func (i *inflater) release(freeBuffer bool) {
	if freeBuffer || cap(i.buf) > maxRetainedBytes {
		i.buf = nil
	}

	i.reserved.Release()
	i.reserved = memory.Reservation{}
	i.rejected = false
}
