package scrape

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"

	"github.com/klauspost/compress/gzip"

	"github.com/divvy-collector/divvy/profiles/scrape/wire"
)

// A workspace is the memory for looking at one profile. There are as many as
// processors, so that memory is bounded by what is being worked on. One
// goroutine may use it at a time.
type workspace struct {
	source       bytes.Reader
	gzip         *gzip.Reader // nil: not needed yet
	buffered     *bufio.Reader
	decompressed bytes.Buffer
	differ       wire.Differ
	compressed   bytes.Buffer
	compressor   *gzip.Writer
}

// maxRetainedBytes is the size up to which a bench keeps its buffers.
const maxRetainedBytes = 4 << 20

func newWorkspace() *workspace {
	compressor, err := gzip.NewWriterLevel(io.Discard, gzip.BestSpeed)
	if err != nil {
		panic("BUG: make a gzip writer: " + err.Error())
	}
	return &workspace{buffered: bufio.NewReaderSize(nil, 32<<10), compressor: compressor}
}

// trimBuffers gives up what an unusually large profile has left.
func (b *workspace) trimBuffers() {
	b.source.Reset(nil)
	if b.decompressed.Cap() > maxRetainedBytes {
		b.decompressed = bytes.Buffer{}
	}
	if b.compressed.Cap() > maxRetainedBytes {
		b.compressed = bytes.Buffer{}
	}
}

// openProfile returns raw, inflated if it is compressed. Beyond limit bytes it fails.
func (b *workspace) openProfile(raw []byte, limit int64) (io.Reader, error) {
	b.source.Reset(raw)
	if len(raw) < 2 || raw[0] != 0x1f || raw[1] != 0x8b {
		return &limitedReader{r: &b.source, remaining: limit}, nil
	}
	if b.gzip == nil {
		b.gzip = new(gzip.Reader)
	}
	if err := b.gzip.Reset(&b.source); err != nil {
		return nil, fmt.Errorf("inflate profile: %w", err)
	}
	return &limitedReader{r: b.gzip, remaining: limit}, nil
}

// checkProfile looks whether raw is a profile, whole and not too large.
func (b *workspace) checkProfile(raw []byte, limit int64) (samples, size int, err error) {
	r, err := b.openProfile(raw, limit)
	if err != nil {
		return 0, 0, err
	}
	b.buffered.Reset(r)
	return wire.Check(b.buffered)
}

// diffProfile makes the delta of raw. The delta's profile is compressed, and valid
// until the bench is used again.
func (b *workspace) diffProfile(raw []byte, limit int64, base wire.Baseline, opts diffOptions) (delta wire.Delta, size int, err error) {
	r, err := b.openProfile(raw, limit)
	if err != nil {
		return delta, 0, err
	}
	b.decompressed.Reset()
	if _, err := b.decompressed.ReadFrom(r); err != nil {
		return delta, 0, err
	}
	size = b.decompressed.Len()
	delta, err = b.differ.Diff(b.decompressed.Bytes(), base, opts.counters, opts.comment)
	if err != nil || delta.Profile == nil {
		return delta, size, err
	}
	b.compressed.Reset()
	b.compressor.Reset(&b.compressed)
	b.compressor.Write(delta.Profile) // a Buffer takes everything
	b.compressor.Close()
	delta.Profile = b.compressed.Bytes()
	return delta, size, nil
}

// diffOptions says how a delta is made.
type diffOptions struct {
	counters []string
	comment  string
}

var errProfileLimit = errors.New("profile is larger than allowed once it is inflated")

// A limitedReader reader fails beyond so many bytes. Its errors say what was done.
type limitedReader struct {
	r         io.Reader
	remaining int64
}

// Read reads what is left.
func (b *limitedReader) Read(p []byte) (int, error) {
	if b.remaining <= 0 {
		return 0, errProfileLimit
	}
	n, err := b.r.Read(p[:min(int64(len(p)), b.remaining)])
	b.remaining -= int64(n)
	switch {
	case errors.Is(err, io.ErrUnexpectedEOF):
		err = errors.New("profile is truncated")
	case err != nil && !errors.Is(err, io.EOF):
		err = fmt.Errorf("inflate profile: %w", err)
	}
	return n, err
}
