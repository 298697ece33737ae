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
	switch n, _ := r.ReadAt(b[:], 0); {
	case n >= 3 && bytes.HasPrefix(b[:], []byte{0x1f, 0x8b, 8}):
		return "gz"
	case n >= 4 && bytes.HasPrefix(b[:], []byte("BZh")) && b[3] >= '1' && b[3] <= '9':
		return "bz2"
	case n >= 2 && expected == "z" && b[0]&0x0f == 8 && binary.BigEndian.Uint16(b[:])%31 == 0:
		return "z"
	}
	return ""
}

// rewind starts reading at the beginning of the file.
func (u *decompressor) rewind() {
	u.base, u.window, u.complete, u.err = 0, nil, false, nil
	u.stream = nil
	compressed := io.NewSectionReader(u.fd, 0, 1<<62)
	var err error
	switch u.format {
	case "gz":
		u.stream, err = gzip.NewReader(compressed)
	case "z":
		u.stream, err = zlib.NewReader(compressed)
	default:
		u.stream = bzip2.NewReader(compressed)
	}
	if err != nil {
		u.stream = nil
		u.endStream(err)
	}
}

// endStream records why reading has ended.
func (u *decompressor) endStream(err error) {
	switch {
	case err == io.EOF && u.stream != nil:
		u.complete = true
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF): // it is being compressed
	default:
		u.err = fmt.Errorf("decompress: %w", err)
	}
	u.stream = nil
}

// ReadAt reads decompressed content. Any error other than io.EOF and errSeekPending means that the
// file is corrupt at that offset.
func (u *decompressor) ReadAt(p []byte, off int64) (int, error) {
	if off < u.base || u.stream == nil && u.base == 0 && u.window == nil {
		u.rewind()
	}
	for skipped := 0; u.stream != nil && u.base+int64(len(u.window)) < off+int64(len(p)); {
		if discard := off - u.base; discard > 0 {
			discard = min(discard, int64(len(u.window)))
			u.window = u.window[:copy(u.window, u.window[discard:])]
			u.base += discard
			if skipped += int(discard); skipped > maxSkipBytes && off > u.base {
				return 0, errSeekPending
			}
		}
		u.fillWindow()
	}
	at := min(max(off-u.base, 0), int64(len(u.window)))
	n := copy(p, u.window[at:])
	switch {
	case n == len(p):
		return n, nil
	case u.err != nil:
		return n, u.err
	}
	return n, io.EOF
}

// fillWindow decompresses another chunk into the window.
func (u *decompressor) fillWindow() {
	const chunkBytes = 64 << 10
	have := len(u.window)
	u.window = append(u.window, make([]byte, chunkBytes)...)
	n, err := u.stream.Read(u.window[have:])
	u.window = u.window[:have+n]
	if err != nil {
		u.endStream(err)
	}
}

// resetIfIncomplete makes the next read of an incomplete file start over. It is called when the
// file has changed.
func (u *decompressor) resetIfIncomplete() {
	if !u.complete {
		u.stream, u.base, u.window = nil, 0, nil
	}
}

// hasLength reports whether the gzip trailer states this content size, modulo 2³². That avoids
// decompressing a file whose lines have all been read.
func (u *decompressor) hasLength(size int64) bool {
	info, err := u.fd.Stat()
	if err != nil || u.format != "gz" || info.Size() < 18 {
		return false
	}
	var b [4]byte
	_, err = u.fd.ReadAt(b[:], info.Size()-4)
	return err == nil && binary.LittleEndian.Uint32(b[:]) == uint32(size)
}
