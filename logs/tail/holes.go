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

// isExpired reports whether the timeout of the hole runs, and has passed.
func (h *hole) isExpired(now time.Time) bool { return !h.deadline.IsZero() && !now.Before(h.deadline) }

// cutAtHole returns data, which begins at f.off, up to a hole that may still be filled.
func (f *file) cutAtHole(data []byte, now time.Time) (before []byte, found bool) {
	h := &f.hole
	waited := h.waits
	h.waits = false
	if f.compressed != nil {
		return data, false
	}

	for {
		from := int(min(max(h.settled-f.off, 0), int64(len(data))))
		i := bytes.Index(data[from:], make([]byte, minHoleUnits*len(f.chars.newline)))
		if i < 0 {
			return data, false
		}
		i += from

		// The timeout starts at a new hole, and again if a file that ended with zeros has changed.
		off := f.off + int64(i)
		isNew := !waited || off != h.off
		mayHaveData := h.deadline.IsZero() && h.seen != f.fileInfo
		if isNew || mayHaveData {
			h.off = off
			h.seen = f.fileInfo
			h.deadline = f.changed.Add(holeTimeout)
		}

		isLeftByTruncation := h.off == 0 && h.afterTruncation
		if h.isExpired(now) || isLeftByTruncation {
			if end := findDataEnd(f.src, h.off, h.seen.size); end > h.off {
				h.settled = end
				waited = false
				continue
			}
			h.deadline = time.Time{}
		}

		h.waits = true
		unit := len(f.chars.newline) // the first zero may belong to a character
		return data[:(i+unit-1)/unit*unit], true
	}
}

// isHoleDue reports whether the reader should return to the hole at which it waits. Writes through
// mmap cause no notification, and may change neither size nor time.
func (f *file) isHoleDue(now time.Time) bool {
	h := &f.hole
	if !h.waits {
		return false
	}
	return h.isExpired(now) || findDataEnd(f.src, h.off, h.off+minHoleUnits) > h.off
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

	current = current[len(current)-len(f.before):]
	if bytes.Equal(current, f.before) {
		return true
	}

	for i, b := range f.before {
		if b != 0 && b != current[i] {
			return false
		}
	}

	c.logger.Warn("zeros in a file were filled in after they had been skipped; those lines are not read",
		"path", f.path, "timeout", holeTimeout)
	reportLoss(c.faults, f.path, "lines were written over zeros that had been skipped after "+holeTimeout.String())

	copy(f.before, current)
	if before, err := readBefore(f.src, f.pos.off); err == nil {
		f.pos.tail = xxhash.Sum64(before)
		c.store.markChanged(f.pos)
	}
	return true
}
