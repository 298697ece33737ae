package tail

import (
	"bytes"
	"compress/bzip2"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zlib"
)

// errSeekPending means that the requested offset has not been reached yet. The next call continues
// to decompress.
var errSeekPending = errors.New("not decompressed that far yet")

// maxSkipBytes limits the data that one call decompresses to reach an offset, so that other files
// are not delayed.
const maxSkipBytes = 8 << 20

// A decompressor is an io.ReaderAt for the content of a compressed file. It buffers the last range
// read, so sequential reads are cheap, while seeking backwards restarts from the beginning. A file
// that is still being compressed is read to its current end, and again when it has grown.
type decompressor struct {
	fd     *os.File
	format string

	stream   io.Reader // nil before the first read and after the end
	base     int64     // offset of window in the content
	window   []byte
	complete bool  // the end was reached, and the checksum is valid
	err      error // the file is corrupt after window
}

// detectCompression returns the format of a file by its first bytes, or "". zlib is only detected
// if it is expected, because two letters of text can look like its header.
func detectCompression(r io.ReaderAt, expected string) string {
	var b [4]byte
	n, _ := r.ReadAt(b[:], 0)
	head := b[:n]

	hasBlockSize := b[3] >= '1' && b[3] <= '9'
	hasZlibHeader := n >= 2 && b[0]&0x0f == 8 && binary.BigEndian.Uint16(b[:])%31 == 0
	switch {
	case bytes.HasPrefix(head, []byte{0x1f, 0x8b, 8}):
		return "gz"
	case n >= 4 && bytes.HasPrefix(head, []byte("BZh")) && hasBlockSize:
		return "bz2"
	case expected == "z" && hasZlibHeader:
		return "z"
	}
	return ""
}

// rewind starts reading at the beginning of the file.
func (d *decompressor) rewind() {
	d.clearWindow()
	d.complete = false
	d.err = nil

	compressed := io.NewSectionReader(d.fd, 0, 1<<62)
	var err error
	switch d.format {
	case "gz":
		d.stream, err = gzip.NewReader(compressed)
	case "z":
		d.stream, err = zlib.NewReader(compressed)
	default:
		d.stream = bzip2.NewReader(compressed)
	}
	if err != nil {
		d.stream = nil
		d.endStream(err)
	}
}

// clearWindow discards the stream and the buffered content.
func (d *decompressor) clearWindow() {
	d.stream = nil
	d.base = 0
	d.window = nil
}

// endStream records why reading has ended.
func (d *decompressor) endStream(err error) {
	switch {
	case err == io.EOF && d.stream != nil:
		d.complete = true
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF): // it is being compressed
	default:
		d.err = fmt.Errorf("decompress: %w", err)
	}
	d.stream = nil
}

// ReadAt reads decompressed content. Any error other than io.EOF and errSeekPending means that the
// file is corrupt at that offset.
func (d *decompressor) ReadAt(p []byte, off int64) (int, error) {
	isUnread := d.stream == nil && d.base == 0 && d.window == nil
	if off < d.base || isUnread {
		d.rewind()
	}

	skipped := 0
	for d.stream != nil && d.base+int64(len(d.window)) < off+int64(len(p)) {
		if discard := off - d.base; discard > 0 {
			discard = min(discard, int64(len(d.window)))
			d.window = d.window[:copy(d.window, d.window[discard:])]
			d.base += discard

			skipped += int(discard)
			if skipped > maxSkipBytes && off > d.base {
				return 0, errSeekPending
			}
		}
		d.fillWindow()
	}

	at := min(max(off-d.base, 0), int64(len(d.window)))
	n := copy(p, d.window[at:])
	switch {
	case n == len(p):
		return n, nil
	case d.err != nil:
		return n, d.err
	}
	return n, io.EOF
}

// fillWindow decompresses another chunk into the window.
func (d *decompressor) fillWindow() {
	const chunkBytes = 64 << 10
	have := len(d.window)
	d.window = append(d.window, make([]byte, chunkBytes)...)

	n, err := d.stream.Read(d.window[have:])
	d.window = d.window[:have+n]
	if err != nil {
		d.endStream(err)
	}
}

// resetIfIncomplete makes the next read of an incomplete file start over. It is called when the
// file has changed.
func (d *decompressor) resetIfIncomplete() {
	if !d.complete {
		d.clearWindow()
	}
}

// hasLength reports whether the gzip trailer states this content size, modulo 2³². That avoids
// decompressing a file whose lines have all been read.
func (d *decompressor) hasLength(size int64) bool {
	info, err := d.fd.Stat()
	if err != nil || d.format != "gz" || info.Size() < 18 {
		return false
	}

	var b [4]byte
	_, err = d.fd.ReadAt(b[:], info.Size()-4)
	return err == nil && binary.LittleEndian.Uint32(b[:]) == uint32(size)
}
