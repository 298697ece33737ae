package scrape

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/cespare/xxhash/v2"
	"github.com/klauspost/compress/s2"

	"github.com/divvy-collector/divvy/base/memory"
)

// This file keeps the last page of a target, so that the target's next owner can find the
// series that have ended during the move.
//
// Limitations: pages must be uncompressed, in the text format, and without timestamps.

// LastPageLabel is "true" for a target whose last page is kept. That costs memory and CPU time, so only
// exporters whose series end frequently set it.
const LastPageLabel = "__keep_last_page__"

// maxBytes limits an uncompressed page. A larger one would hardly fit in a message between nodes.
const maxBytes = 32 << 20

var buffers memory.BufferPool

// An encodedPage is a response body as an S2 block. It is immutable. A nil encodedPage has no series.
type encodedPage []byte

// encodeLastPage returns the encodedPage of a body, or nil if the body is too large.
func encodeLastPage(body []byte) encodedPage {
	if len(body) > maxBytes {
		return nil
	}

	buffer := buffers.Get(s2.MaxEncodedLen(len(body)))
	defer buffers.Put(buffer)
	//lint:ignore SA1019 Older releases cannot read the format that succeeds S2.
	return bytes.Clone(s2.Encode(buffer[:cap(buffer)], body))
}

// listEndedSeries returns the body of before without the series of after. It adds the memory for the
// uncompressed pages to r.
func listEndedSeries(before, after encodedPage, r *memory.Reservation) ([]byte, error) {
	oldBody, oldErr := before.decode(r)
	newBody, newErr := after.decode(r)
	if err := errors.Join(oldErr, newErr); err != nil {
		return nil, fmt.Errorf("decode page: %w", err)
	}

	continues := map[uint64]bool{}
	for line := range bytes.Lines(newBody) {
		continues[hashSeries(line)] = true
	}

	// The comments stay, because the type of a metric can be one of its labels.
	ended := oldBody[:0]
	for line := range bytes.Lines(oldBody) {
		if line[0] == '#' || !continues[hashSeries(line)] {
			ended = append(ended, line...)
		}
	}
	return ended, nil
}

func (p encodedPage) decode(r *memory.Reservation) ([]byte, error) {
	if p == nil {
		return nil, nil
	}

	size, _ := s2.DecodedLen(p) // Decode returns the same error
	if size > maxBytes {
		return nil, s2.ErrTooLarge
	}

	if err := r.Grow(size); err != nil {
		return nil, err
	}
	return s2.Decode(nil, p)
}

// hashSeries returns the hash of a line without its value.
func hashSeries(line []byte) uint64 {
	return xxhash.Sum64(line[:bytes.LastIndexByte(line, ' ')+1])
}
