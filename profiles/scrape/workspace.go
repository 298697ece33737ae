package scrape

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"

	"github.com/klauspost/compress/gzip"

	"github.com/divvy-collector/divvy/base/memory"
	"github.com/divvy-collector/divvy/profiles/scrape/pprofdelta"
)

// A workspace holds the buffers for processing one profile. There is one per processor, which
// bounds their total memory. It is not safe for concurrent use.
type workspace struct {
	source       bytes.Reader
	gzip         *gzip.Reader // nil: not needed yet
	buffered     *bufio.Reader
	decompressed responseBody
	differ       pprofdelta.Differ
	compressed   bytes.Buffer
	compressor   *gzip.Writer
}

// maxRetainedBytes is the size of the largest buffer that a workspace keeps for reuse.
const maxRetainedBytes = 4 << 20

func newWorkspace() *workspace {
	compressor, err := gzip.NewWriterLevel(io.Discard, gzip.BestSpeed)
	if err != nil {
		panic("BUG: make a gzip writer: " + err.Error())
	}
	return &workspace{buffered: bufio.NewReaderSize(nil, 32<<10), compressor: compressor}
}

// trimBuffers frees the buffers that an unusually large profile has grown.
func (w *workspace) trimBuffers() {
	w.source.Reset(nil)
	w.decompressed.reserved.Release()
	if cap(w.decompressed.bytes) > maxRetainedBytes {
		w.decompressed.bytes = nil
	}
	if w.compressed.Cap() > maxRetainedBytes {
		w.compressed = bytes.Buffer{}
	}
}

// openProfile returns a reader that decompresses raw if necessary, and fails after limit bytes.
func (w *workspace) openProfile(raw []byte, limit int64) (io.Reader, error) {
	w.source.Reset(raw)
	if len(raw) < 2 || raw[0] != 0x1f || raw[1] != 0x8b {
		return &limitedReader{r: &w.source, remaining: limit}, nil
	}

	if w.gzip == nil {
		w.gzip = new(gzip.Reader)
	}
	if err := w.gzip.Reset(&w.source); err != nil {
		return nil, fmt.Errorf("decompress profile: %w", err)
	}
	return &limitedReader{r: w.gzip, remaining: limit}, nil
}

// checkProfile verifies that raw is a complete profile within the size limit.
func (w *workspace) checkProfile(raw []byte, limit int64) (samples, size int, err error) {
	r, err := w.openProfile(raw, limit)
	if err != nil {
		return 0, 0, err
	}
	w.buffered.Reset(r)
	return pprofdelta.Check(w.buffered)
}

// diffProfile computes the delta of raw. Its Profile is compressed, and valid until the workspace
// is used again.
func (w *workspace) diffProfile(raw []byte, limit int64, base pprofdelta.Baseline, opts diffOptions) (delta pprofdelta.Delta, size int, err error) {
	r, err := w.openProfile(raw, limit)
	if err != nil {
		return delta, 0, err
	}

	plain := &w.decompressed
	plain.bytes = slices.Grow(plain.bytes[:0], initialBytes)
	plain.reserved = opts.memory.ReserveForScrape() // until trimBuffers
	if err := plain.readAll(r, math.MaxInt64); err != nil {
		return delta, 0, err
	}
	size = len(plain.bytes)

	if needed := pprofdelta.EstimateBytes(plain.bytes); needed > maxRetainedBytes {
		if err := plain.reserved.Grow(needed); err != nil {
			return delta, size, fmt.Errorf("compute delta: %w", err)
		}
	}

	delta, err = w.differ.Diff(plain.bytes, base, opts.counters, opts.comment)
	if err != nil || delta.Profile == nil {
		return delta, size, err
	}

	w.compressed.Reset()
	w.compressor.Reset(&w.compressed)
	w.compressor.Write(delta.Profile) // writes to a Buffer cannot fail
	w.compressor.Close()
	delta.Profile = w.compressed.Bytes()
	return delta, size, nil
}

// diffOptions holds the settings of diffProfile.
type diffOptions struct {
	counters []string
	comment  string
	memory   *memory.Account // admits a large profile; may be nil
}

var errProfileLimit = errors.New("profile is larger than allowed once it is decompressed")

// A limitedReader fails once its limit is reached. It adds context to decompression errors.
type limitedReader struct {
	r         io.Reader
	remaining int64
}

// Read implements io.Reader.
func (r *limitedReader) Read(p []byte) (int, error) {
	if r.remaining <= 0 {
		return 0, errProfileLimit
	}

	n, err := r.r.Read(p[:min(int64(len(p)), r.remaining)])
	r.remaining -= int64(n)
	switch {
	case errors.Is(err, io.ErrUnexpectedEOF):
		err = errors.New("profile is truncated")
	case err != nil && !errors.Is(err, io.EOF):
		err = fmt.Errorf("decompress profile: %w", err)
	}
	return n, err
}
