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

// errSeekPending says that a compressed file has to be read on to get where one wants to be.
var errSeekPending = errors.New("not decompressed that far yet")

// maxSkipBytes bounds how much is decompressed at a time to get to a position, so that the lines
// of other files do not wait.
const maxSkipBytes = 8 << 20

// A decompressor is the content of a compressed file, as an io.ReaderAt. It keeps the part that was
// read last, so reading on costs nothing, and going back means to begin anew. A file that
// is still being compressed ends where it ends, and goes on when it has grown.
type decompressor struct {
	fd     *os.File
	format string

	stream   io.Reader // nil: not begun, or nothing is left
	base     int64     // position of window
	window   []byte
	complete bool  // the end was reached, and the checksum is right
	err      error // the file is damaged; nothing comes after what is in window
}

// detectCompression returns the format of a file by how it begins, or "". Only zlib needs to be
// expected: two letters of text may look like it.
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

// endStream notes why reading has ended.
func (u *decompressor) endStream(err error) {
	switch {
	case err == io.EOF && u.stream != nil:
		u.complete = true
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF): // it is being compressed
	default:
		u.err = fmt.Errorf("unpack: %w", err)
	}
	u.stream = nil
}

// ReadAt reads what is in the compressed file. An error that is not io.EOF or errSeekPending says
// that the file is damaged there.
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

// fillWindow reads another piece into the window.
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

// resetIfIncomplete has a file that was not whole read again: it has changed.
func (u *decompressor) resetIfIncomplete() {
	if !u.complete {
		u.stream, u.base, u.window = nil, 0, nil
	}
}

// hasLength reports whether a compressed file says itself that it holds so many bytes: gzip
// writes them at the end, modulo 2³². So nothing has to be decompressed if all was read.
func (u *decompressor) hasLength(size int64) bool {
	info, err := u.fd.Stat()
	if err != nil || u.format != "gz" || info.Size() < 18 {
		return false
	}
	var b [4]byte
	_, err = u.fd.ReadAt(b[:], info.Size()-4)
	return err == nil && binary.LittleEndian.Uint32(b[:]) == uint32(size)
}
