package journal

import (
	"errors"
	"io"
)

// A readWindow buffers a range of a file.
type readWindow struct {
	at  uint64 // where buf begins in the file
	buf []byte
}

// get returns n bytes at an offset if the window has them.
func (w *readWindow) get(at uint64, n int) []byte {
	if at < w.at || at-w.at+uint64(n) > uint64(len(w.buf)) {
		return nil
	}
	return w.buf[at-w.at:][:n]
}

// fillFrom reads up to size bytes at an offset. The file may end earlier.
func (w *readWindow) fillFrom(src io.ReaderAt, at uint64, size int) error {
	if cap(w.buf) < size {
		w.buf = make([]byte, size)
	}

	w.at = at
	n, err := src.ReadAt(w.buf[:size], int64(at))
	w.buf = w.buf[:n]
	if err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	return nil
}

// reset empties the window after the file has changed.
func (w *readWindow) reset() { w.buf = w.buf[:0] }
