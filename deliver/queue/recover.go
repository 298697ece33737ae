package queue

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"regexp"
	"slices"
)

// unreadSeqs is the number of sequence numbers to skip if some data was unreadable. Should it
// become readable later, newer records with the same numbers would be mistaken for duplicates.
const unreadSeqs = 1 << 32

// A recovery is the state of a queue as read from its directory.
type recovery struct {
	dir *directory

	cursor        cursor
	cursorDamaged bool
	watermark     uint64 // delivery resumes here
	segs          segmentList
	backlog       recordTotals
	lost          Stats  // only the damage counters are used
	hasLoss       bool   // the damage affects undelivered records
	nextSeq       uint64 // of the next record to append
	nextID        uint64 // of the next segment to create
}

// A foundSegment is a file that has the name of a segment.
type foundSegment struct {
	seg    *segment
	status headerStatus
	first  uint64 // from the header, if it is valid
	err    error  // why the file cannot be read
}

// recoverDirectory reads dir without modifying it. If dir cannot be listed, it returns an empty
// queue and an error, and dir must not be written.
func recoverDirectory(dir *directory) (*recovery, error) {
	r := &recovery{dir: dir, watermark: 1, nextSeq: 1, nextID: 1}
	names, err := dir.fs.List(dir.name)
	if errors.Is(err, fs.ErrNotExist) {
		return r, nil
	}
	if err != nil {
		return r, fmt.Errorf("list queue directory (using only memory until the queue is reopened): %w", err)
	}

	if slices.Contains(names, "cursor") {
		r.readCursor()
	}
	r.watermark = max(r.cursor.watermark, 1)
	r.loadSegments(r.findSegments(names))

	r.nextSeq = r.watermark
	if n := len(r.segs); n > 0 {
		r.nextSeq = max(r.watermark, r.segs[n-1].last+1)
	}
	if r.lost.SetAside+int(r.lost.DamagedRecords) > 0 {
		r.nextSeq += unreadSeqs
	}
	return r, nil
}

func (r *recovery) readCursor() {
	var b []byte
	f, err := r.dir.openFile("cursor")
	if err == nil {
		b = make([]byte, slotStride+slotBytes)
		readPages(f, b, 0)
		_ = f.Close() // it was only read
	}

	var ok bool
	r.cursor, ok = decodeCursor(b)
	if !ok {
		r.cursorDamaged = true
		r.dir.log.Error("the queue cursor is damaged; delivery starts at the oldest record",
			"dir", r.dir.name, "err", err)
	}
}

// userFile matches the files in which the user of a queue keeps its own state, such as windows.v1.
var userFile = regexp.MustCompile(`^[a-z]+\.v\d+\b`)

// findSegments returns the files that are named like segments, oldest first, and reports files
// with unknown names.
func (r *recovery) findSegments(names []string) []foundSegment {
	var list []foundSegment
	for _, name := range names {
		id, damaged, ok := parseSegmentName(name)
		switch {
		case ok:
			s := &segment{id: id, quarantined: damaged, damaged: damaged}
			list = append(list, r.readSegmentHeader(s))
			r.nextID = max(r.nextID, id+1)
		case !slices.Contains([]string{"cursor", "cursor.damaged", "lock"}, name) && !userFile.MatchString(name):
			r.reportSkipped(name, errors.New("not a queue file"))
		}
	}

	slices.SortStableFunc(list, func(a, b foundSegment) int { return cmp.Compare(a.seg.id, b.seg.id) })
	return list
}

func (r *recovery) readSegmentHeader(s *segment) foundSegment {
	f, err := r.dir.openFile(s.fileName())
	if err != nil {
		return foundSegment{seg: s, err: err}
	}
	defer f.Close()

	s.size, err = f.Size()
	if err != nil {
		return foundSegment{seg: s, err: err}
	}

	b := make([]byte, segmentHeaderBytes)
	n, err := f.ReadAt(b, 0)
	if err != nil && err != io.EOF {
		return foundSegment{seg: s, err: err}
	}

	first, status := decodeSegmentHeader(b[:n], s.id)
	if status == headerValid {
		s.start = segmentHeaderBytes
	}
	return foundSegment{seg: s, status: status, first: first}
}

// loadSegments fills segs and backlog from the files in list.
func (r *recovery) loadSegments(list []foundSegment) {
	last := uint64(0)
	for i, f := range list {
		f.seg.first = last + 1
		f.seg.last = last

		// A segment needs no scan if its successor starts at or below the watermark.
		hasSuccessor := i+1 < len(list) && list[i+1].status == headerValid
		allAcked := f.status == headerValid && hasSuccessor && list[i+1].first <= r.watermark
		if allAcked {
			f.seg.last = max(last, list[i+1].first-1)
		}

		if r.inspectSegment(f, allAcked) {
			r.segs = append(r.segs, f.seg)
			r.backlog.addTotals(f.seg.unacked)
			last = f.seg.last
		}

		if f.mayHaveLostRecords(list[i+1:], r.watermark) {
			r.hasLoss = true
			if f.status == headerTruncated { // inspectSegment has logged all other damage
				r.dir.log.Error("a queue file was emptied", "dir", r.dir.name, "file", f.seg.fileName())
			}
		}
	}
}

// inspectSegment scans f unless it is fully acked, and reports whether it belongs in the queue.
func (r *recovery) inspectSegment(f foundSegment, allAcked bool) bool {
	s := f.seg
	switch {
	case f.err != nil: // quarantine it, so that it is never deleted as acked
		s.damaged = true
		r.reportSkipped(s.fileName(), f.err)
		return true
	case f.status == headerOtherVersion:
		r.reportSkipped(s.fileName(), errors.New("segment of another version"))
		return false
	case allAcked || f.status == headerTruncated:
		return !s.quarantined
	}

	before := s.last
	err := r.scanSegment(s)
	switch {
	case f.status == headerInvalid && s.last == before:
		r.reportSkipped(s.fileName(), errors.New("not a segment"))
		return false
	case s.quarantined && s.unacked.records == 0: // already reported and delivered
		return false
	case len(s.gaps) > 0 || err != nil || f.status == headerInvalid:
		r.reportDamage(s, err)
	}
	return true
}

func (r *recovery) scanSegment(s *segment) error {
	f, err := r.dir.openFile(s.fileName())
	if err != nil {
		return err
	}
	defer f.Close()

	s.scanHeaders(f, r.watermark)
	return nil
}

// reportDamage marks s as damaged, and counts and logs its gaps.
func (r *recovery) reportDamage(s *segment, err error) {
	s.damaged = true

	bytes := int64(0)
	for _, g := range s.gaps {
		bytes += g.to - g.from
	}

	r.lost.DamagedRecords += int64(len(s.gaps))
	r.lost.DamagedBytes += bytes
	r.dir.log.Error("the queue is damaged; the file is kept",
		"dir", r.dir.name, "file", s.fileName(), "bytes", bytes, "err", err)
}

// reportSkipped counts and logs a file that cannot be read as a segment.
func (r *recovery) reportSkipped(name string, reason error) {
	r.lost.SetAside++
	r.dir.log.Error("skipping a file in the queue directory", "dir", r.dir.name, "file", name, "err", reason)
}
