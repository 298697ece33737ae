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

// A workspace holds the buffers for processing one profile. There is one per processor, which
// bounds their total memory. It is not safe for concurrent use.
type workspace struct {
	source       bytes.Reader
	gzip         *gzip.Reader // nil: not needed yet
	buffered     *bufio.Reader
	decompressed bytes.Buffer
	differ       wire.Differ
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
func (b *workspace) trimBuffers() {
	b.source.Reset(nil)
	if b.decompressed.Cap() > maxRetainedBytes {
		b.decompressed = bytes.Buffer{}
	}
	if b.compressed.Cap() > maxRetainedBytes {
		b.compressed = bytes.Buffer{}
	}
}

// openProfile returns a reader that decompresses raw if necessary, and fails after limit bytes.
func (b *workspace) openProfile(raw []byte, limit int64) (io.Reader, error) {
	b.source.Reset(raw)
	if len(raw) < 2 || raw[0] != 0x1f || raw[1] != 0x8b {
		return &limitedReader{r: &b.source, remaining: limit}, nil
	}
	if b.gzip == nil {
		b.gzip = new(gzip.Reader)
	}
	if err := b.gzip.Reset(&b.source); err != nil {
		return nil, fmt.Errorf("decompress profile: %w", err)
	}
	return &limitedReader{r: b.gzip, remaining: limit}, nil
}

// checkProfile verifies that raw is a complete profile within the size limit.
func (b *workspace) checkProfile(raw []byte, limit int64) (samples, size int, err error) {
	r, err := b.openProfile(raw, limit)
	if err != nil {
		return 0, 0, err
	}
	b.buffered.Reset(r)
	return wire.Check(b.buffered)
}

// diffProfile computes the delta of raw. Its Profile is compressed, and valid until the workspace
// is used again.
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
	b.compressor.Write(delta.Profile) // writes to a Buffer cannot fail
	b.compressor.Close()
	delta.Profile = b.compressed.Bytes()
	return delta, size, nil
}

// diffOptions holds arguments of wire.Differ.Diff.
type diffOptions struct {
	counters []string
	comment  string
}

var errProfileLimit = errors.New("profile is larger than allowed once it is decompressed")

// A limitedReader fails once its limit is reached. It adds context to decompression errors.
type limitedReader struct {
	r         io.Reader
	remaining int64
}

// Read implements io.Reader.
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
		err = fmt.Errorf("decompress profile: %w", err)
	}
	return n, err
}
