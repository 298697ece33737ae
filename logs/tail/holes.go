package tail

import (
	"bytes"
	"io"
	"time"

	"github.com/cespare/xxhash/v2"
)

// A hole is a run of zeros in place of lines. NFS shows one while the lines are on their way, and a
// program that uses mmap has one at the end of its file. The reader stops there. It skips a hole
// only if data follows that is holeTimeout old, as after a power cut or in a sparse file.

const (
	minHoleUnits = 4 // code units; fewer zeros are text
	holeTimeout  = 10 * time.Second
)

// A hole is the state of a file's reader with respect to zeros.
type hole struct {
	waits    bool
	off      int64     // at which the reader waits
	seen     fileInfo  // when the timeout began
	deadline time.Time // zero: only zeros followed then

	settled         int64 // offset before which zeros are final
	afterTruncation bool  // a program that does not append leaves zeros at the start
}

// cutAtHole returns data, which begins at f.off, up to a hole that may still be filled.
func (f *file) cutAtHole(data []byte, now time.Time) (before []byte, found bool) {
	h, waited := &f.hole, f.hole.waits
	for h.waits = false; f.compressed == nil; {
		from := int(min(max(h.settled-f.off, 0), int64(len(data))))
		i := bytes.Index(data[from:], make([]byte, minHoleUnits*len(f.chars.newline)))
		if i < 0 {
			break
		}
		i += from
		if off := f.off + int64(i); !waited || off != h.off || h.deadline.IsZero() && h.seen != f.fileInfo {
			h.off, h.seen, h.deadline = off, f.fileInfo, f.changed.Add(holeTimeout)
		}
		if !h.deadline.IsZero() && !now.Before(h.deadline) || h.off == 0 && h.afterTruncation {
			if end := findDataEnd(f.src, h.off, h.seen.size); end > h.off {
				h.settled, waited = end, false
				continue
			}
			h.deadline = time.Time{}
		}
		h.waits = true
		unit := len(f.chars.newline) // the first zero may belong to a character
		return data[:(i+unit-1)/unit*unit], true
	}
	return data, false
}

// isHoleDue reports whether the reader should return to the hole at which it waits. Writes through
// mmap cause no notification, and may change neither size nor time.
func (f *file) isHoleDue(now time.Time) bool {
	h := &f.hole
	return h.waits && (!h.deadline.IsZero() && !now.Before(h.deadline) || findDataEnd(f.src, h.off, h.off+minHoleUnits) > h.off)
}

// findDataEnd returns the offset after the last byte between from and to that is not zero, or from.
func findDataEnd(r io.ReaderAt, from, to int64) int64 {
	buf := make([]byte, min(max(to-from, 0), 64<<10))
	for to > from {
		start := max(from, to-int64(len(buf)))
		n, _ := r.ReadAt(buf[:to-start], start)
		if bytes.Count(buf[:n], []byte{0}) < n {
			return start + int64(len(bytes.TrimRight(buf[:n], "\x00")))
		}
		to = start
	}
	return from
}

// matchBefore reports whether current, the bytes before f.off, are unchanged since they were read.
// Skipped zeros may have been filled in since.
func (c *contentTracker) matchBefore(f *file, current []byte) bool {
	if len(current) < len(f.before) {
		return false
	}
	if current = current[len(current)-len(f.before):]; bytes.Equal(current, f.before) {
		return true
	}
	for i, b := range f.before {
		if b != 0 && b != current[i] {
			return false
		}
	}
	c.logger.Warn("zeros in a file were filled in after they had been skipped; those lines are not read", "path", f.path, "timeout", holeTimeout)
	copy(f.before, current)
	if before, err := readBefore(f.src, f.pos.off); err == nil {
		f.pos.tail = xxhash.Sum64(before)
		c.store.markChanged(f.pos)
	}
	return true
}
