package queue

import (
	"bytes"
	"io"
)

// pageBytes is the size of a scanner's reads, and the least amount of data that a read error loses.
const pageBytes = 4096

// A scanner finds the records in a possibly damaged segment file. It is not safe for concurrent
// use.
type scanner struct {
	f    io.ReaderAt
	id   uint64
	size int64 // bytes from this offset on are ignored
	off  int64 // offset of buf
	buf  []byte
}

// findRecord returns the first record at or after off, and its offset. Any bytes in between are
// damaged.
//
// If there is no record, end is the end of the damage. That is the end of the file, unless the file
// ends in a torn write: a truncated record, less than a header, or only zeros.
func (s *scanner) findRecord(off int64) (h recordHeader, end int64, ok bool) {
	h, ok = headerAt(s.peekAt(off), s.id, off)
	if !ok {
		off, ok = s.searchHeader(off)
		if !ok {
			return recordHeader{}, off, false
		}
		h, _ = headerAt(s.peekAt(off), s.id, off)
	}
	return h, off, off+h.size() <= s.size
}

// searchHeader finds the first valid header at or after off.
func (s *scanner) searchHeader(off int64) (end int64, ok bool) {
	if s.size-off < headerBytes {
		return off, false
	}

	onlyZeros := true
	for at := off; at < s.size; {
		b := s.peekAt(at)
		if i := findHeader(b, s.id, at); i >= 0 {
			return at + int64(i), true
		}

		onlyZeros = onlyZeros && len(bytes.TrimLeft(b, "\x00")) == 0
		if at+int64(len(b)) == s.size {
			break
		}
		at += int64(len(b)) - headerBytes + 1 // a header may straddle the pages
	}

	if onlyZeros {
		return off, false
	}
	return s.size, false
}

// peekAt returns bytes of the file starting at off: at least a header, unless the file ends
// earlier.
func (s *scanner) peekAt(off int64) []byte {
	want := min(headerBytes, max(s.size-off, 0))
	if i := off - s.off; i >= 0 && i+want <= int64(len(s.buf)) {
		return s.buf[i:]
	}

	if s.buf == nil {
		s.buf = make([]byte, pageBytes)
	}
	s.buf = s.buf[:max(min(pageBytes, s.size-off), 0)]
	s.off = off
	readPages(s.f, s.buf, off)
	return s.buf
}

// reset points the scanner at another file, or at the same after it has grown.
func (s *scanner) reset(f io.ReaderAt, id uint64, size int64) {
	*s = scanner{f: f, id: id, size: size, buf: s.buf[:0]}
}

// readPages fills buf from offset off. Unreadable pages become zeros, which callers detect as
// damage. The pages around them are still read.
func readPages(f io.ReaderAt, buf []byte, off int64) {
	n, err := f.ReadAt(buf, off)
	if n == len(buf) {
		return
	}
	if err == io.EOF {
		clear(buf[n:])
		return
	}

	for len(buf) > 0 {
		page := buf[:min(pageBytes-off%pageBytes, int64(len(buf)))]
		if n, _ := f.ReadAt(page, off); n < len(page) {
			clear(page[n:])
		}
		buf = buf[len(page):]
		off += int64(len(page))
	}
}
