package queue

import (
	"errors"
	"hash/crc32"
)

const (
	// readAheadBytes is the size of one read of small records from a segment.
	readAheadBytes = 256 << 10

	// A larger record is read alone. A buffer stays in memory until its records are acked, and the
	// rest of it would have only the start of the next record.
	maxSmallRecord = readAheadBytes / 8
)

// A reader returns the unread records of an index in order, from the tail or from segment files,
// and skips damaged ones. It is not safe for concurrent use.
type reader struct {
	dir   *directory
	index *index

	group       *recordGroup // being read; nil: none is loaded
	pos         int          // offset of the next record in group
	groupOffset int64        // offset of group in seg, if fromDisk
	fromDisk    bool         // group was read from seg, not from the tail
	lanes       uint16       // of the record returned last

	seg     *segment // the segment that file belongs to; nil: none is open
	file    segmentSource
	off     int64 // all unread records of seg are at or after off
	scanner scanner
}

// tryNext implements Queue.TryNext.
func (r *reader) tryNext() (Entry, bool) {
	for {
		if r.group == nil && !r.loadGroup() {
			return Entry{}, false
		}

		h, payload, ok := r.peekRecord()
		switch {
		case !ok:
			r.finishGroup()
			continue
		case r.fromDisk && r.index.isUnread(h.seq) && crc32.Checksum(payload, castagnoli) != h.crc:
			r.reportDamage(h.size()) // first, so that no ack moves the cursor past the record
			r.index.skipRecord(h, r.seg, r.uncountedSegment())
		default:
			marked, blocked := r.index.markInflight(h, r.group, r.uncountedSegment(), h.lanes != r.lanes)
			if blocked {
				return Entry{}, false
			}
			if marked {
				r.lanes = h.lanes
				r.pos += int(h.size())
				return Entry{Seq: h.seq, Record: h.toRecord(payload)}, true
			}
		}
		r.pos += int(h.size())
	}
}

// peekRecord returns the record at pos. ok is false at the end of the group, at an invalid header,
// and at a record that extends beyond the group.
func (r *reader) peekRecord() (h recordHeader, payload []byte, ok bool) {
	b := r.group.buf[r.pos:]
	if r.fromDisk {
		h, ok = headerAt(b, r.seg.id, r.groupOffset+int64(r.pos))
		if !ok || h.size() > int64(len(b)) {
			return h, nil, false
		}
	} else {
		if len(b) == 0 {
			return h, nil, false
		}
		h = parseHeader(b)
	}

	return h, b[headerBytes:h.size():h.size()], true
}

// uncountedSegment returns the segment of the record at pos if Open could not read that record,
// and otherwise nil.
func (r *reader) uncountedSegment() *segment {
	if r.fromDisk && r.seg.inGap(r.groupOffset+int64(r.pos)) {
		return r.seg
	}
	return nil
}

// reportDamage counts damaged bytes of the open segment, and logs its first damage.
func (r *reader) reportDamage(bytes int64) {
	if name, isFirst := r.index.markDamaged(r.seg, bytes); isFirst {
		r.dir.log.Error("the queue is damaged; the file is kept", "dir", r.dir.name, "file", name, "bytes", bytes)
	}
}

func (r *reader) finishGroup() {
	if r.fromDisk {
		r.off = r.groupOffset + int64(r.pos)
	}
	r.index.finishGroup(r.group)
	r.group = nil
}

// loadGroup loads a group that may hold the next record. It returns false if there is none.
func (r *reader) loadGroup() bool {
	for {
		g, s, size := r.index.locateNext()
		if r.seg != nil && r.seg != s {
			r.closeSegment()
		}

		switch {
		case g != nil:
			r.group = g
			r.pos = 0
			r.fromDisk = false
			return true
		case s == nil:
			return false
		case r.readAhead(s, size):
			return true
		}
	}
}

// readAhead loads a group from the first size bytes of s. It returns false if it skipped unreadable
// data instead, in which case the next record must be located again.
func (r *reader) readAhead(s *segment, size int64) bool {
	if err := r.openSegment(s); err != nil {
		r.dir.log.Error("cannot read a queue file", "dir", r.dir.name, "err", err)
		r.index.skipSegment(s, size)
		return false
	}

	r.scanner.reset(r.file, s.id, size)
	h, at, ok := r.scanner.findRecord(r.off)
	if at > r.off && !s.inGap(r.off) {
		r.reportDamage(at - r.off)
	}
	r.off = at
	if !ok {
		r.index.skipSegment(s, size)
		return false
	}

	n := h.size()
	if n <= maxSmallRecord {
		n = max(n, min(readAheadBytes, size-at))
	}

	g := r.index.acquireGroup(int(n))
	g.buf = g.buf[:n]
	readPages(r.file, g.buf, at)
	if _, ok := headerAt(g.buf, s.id, at); !ok { // it has become unreadable since findRecord
		r.index.releaseGroup(g)
		r.off = at + 1
		return false
	}

	r.group = g
	r.pos = 0
	r.groupOffset = at
	r.fromDisk = true
	return true
}

// openSegment opens s unless it is already open. The file may be quarantined concurrently, so both
// names are tried.
func (r *reader) openSegment(s *segment) error {
	if r.seg == s {
		return nil
	}

	f, start := r.index.borrowSource(s)
	if f == nil {
		var err, retryErr error
		f, err = r.dir.openFile(segmentName(s.id, false))
		if err != nil {
			f, retryErr = r.dir.openFile(segmentName(s.id, true))
		}
		if retryErr != nil {
			r.index.returnSource(s, nil)
			return err
		}
	}

	r.seg = s
	r.file = f
	r.off = max(start, s.readOffset)
	return nil
}

// closeSegment releases the open file, so that deleting it frees disk space.
func (r *reader) closeSegment() {
	r.seg.readOffset = r.off
	if !r.index.returnSource(r.seg, r.file) {
		_ = r.file.Close() // it was only read
	}

	r.seg = nil
	r.file = nil
}

// close closes the open segment and the deleted files that were retained for reading.
func (r *reader) close() error {
	if r.seg != nil {
		r.closeSegment()
	}

	var errs []error
	for _, s := range r.index.filterSegments(func(s *segment) bool { return s.deleted }) {
		if f := r.index.detachSource(s); f != nil {
			errs = append(errs, f.Close())
		}
	}
	return errors.Join(errs...)
}

// replaySegment calls f with each valid record of s.
func replaySegment(dir *directory, s segment, f func(Record)) {
	file, err := dir.openFile(s.fileName())
	if err != nil {
		return // Next reports the error
	}
	defer file.Close()

	sc := &scanner{f: file, id: s.id, size: s.size}
	var payload []byte
	for off := s.start; ; {
		h, at, ok := sc.findRecord(off)
		if !ok {
			return
		}

		if cap(payload) < int(h.length) {
			payload = make([]byte, h.length)
		}
		payload = payload[:h.length]
		readPages(file, payload, at+headerBytes)

		if crc32.Checksum(payload, castagnoli) == h.crc {
			f(h.toRecord(payload))
		}
		off = at + h.size()
	}
}
