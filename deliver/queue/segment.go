package queue

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"slices"
	"sort"
	"strconv"
	"strings"

	"github.com/divvy-collector/divvy/base/vfs"
)

const (
	segmentMagic       = "divvylog"
	segmentVersion     = 1
	segmentHeaderBytes = 32

	liveSuffix    = ".log"
	damagedSuffix = ".damaged"
)

// recordTotals is the size of a set of records.
type recordTotals struct {
	records, items, bytes int64 // bytes of payload
}

func (t *recordTotals) addRecord(h recordHeader) {
	t.records++
	t.items += int64(h.items)
	t.bytes += int64(h.length)
}

func (t *recordTotals) removeRecord(h recordHeader) {
	t.records--
	t.items -= int64(h.items)
	t.bytes -= int64(h.length)
}

func (t *recordTotals) subtractTotals(b recordTotals) {
	t.records -= b.records
	t.items -= b.items
	t.bytes -= b.bytes
}

func (t *recordTotals) addTotals(b recordTotals) {
	t.records += b.records
	t.items += b.items
	t.bytes += b.bytes
}

// A segment is a file of records. index.mu guards all fields except id, gaps and hasUnackedGap,
// which are constant after Open, and readOffset.
type segment struct {
	id          uint64
	start       int64  // offset of the first record
	size        int64  // bytes that may be read
	first       uint64 // lowest sequence number that may be in it
	last        uint64 // sequence number of the last record; if the segment is empty, of the preceding record
	oldest      int64  // MinTime of the first record not acked at Open, Unix ms
	unacked     recordTotals
	readOffset  int64         // used only by Next, which has returned the records before it
	gaps        []gap         // damage that Open has found and counted
	damaged     bool          // the file must be kept
	quarantined bool          // the file name has damagedSuffix
	deleted     bool          // the file was deleted externally
	open        bool          // Next has the file open
	retained    segmentSource // the readable data of a deleted file, unless Next has borrowed it

	hasUnackedGap bool // a gap before the last record held undelivered records
}

// needsQuarantine reports whether the file is damaged and not yet renamed.
func (s *segment) needsQuarantine() bool { return s.damaged && !s.quarantined && !s.deleted }

// fileName returns the name of the segment's file, without the directory.
func (s *segment) fileName() string { return segmentName(s.id, s.quarantined) }

func segmentName(id uint64, damaged bool) string {
	if damaged {
		return fmt.Sprintf("%010d%s", id, damagedSuffix)
	}
	return fmt.Sprintf("%010d%s", id, liveSuffix)
}

// parseSegmentName is the inverse of segmentName; ok is false for other names.
func parseSegmentName(name string) (id uint64, damaged, ok bool) {
	digits, damaged := strings.CutSuffix(name, damagedSuffix)
	id, err := strconv.ParseUint(strings.TrimSuffix(digits, liveSuffix), 10, 64)
	return id, damaged, err == nil && segmentName(id, damaged) == name
}

// encodeSegmentHeader returns the first bytes of segment id.
func encodeSegmentHeader(id, first uint64) []byte {
	le := binary.LittleEndian
	b := le.AppendUint32([]byte(segmentMagic), segmentVersion)
	b = le.AppendUint32(b, 0)
	b = le.AppendUint64(b, id)
	b = le.AppendUint64(b, first)

	le.PutUint32(b[12:], segmentChecksum(b))
	return b
}

// segmentChecksum computes the checksum of a segment header, excluding the checksum field.
func segmentChecksum(b []byte) uint32 {
	sum := crc32.Checksum(b[:12], castagnoli)
	return crc32.Update(sum, castagnoli, b[16:segmentHeaderBytes])
}

// A headerStatus classifies a file by its segment header.
type headerStatus int

const (
	headerInvalid      headerStatus = iota // valid records may still follow
	headerValid                            // a segment of this version
	headerTruncated                        // the file never held a record
	headerOtherVersion                     // a segment of another version
)

// decodeSegmentHeader reads the first bytes of the file that is named id.
func decodeSegmentHeader(b []byte, id uint64) (first uint64, status headerStatus) {
	if len(b) < segmentHeaderBytes {
		if strings.HasPrefix(segmentMagic, string(b[:min(len(b), len(segmentMagic))])) {
			return 0, headerTruncated
		}
		return 0, headerInvalid
	}

	le := binary.LittleEndian
	isIntact := string(b[:8]) == segmentMagic && le.Uint32(b[12:]) == segmentChecksum(b)
	switch {
	case !isIntact || le.Uint64(b[16:]) != id:
		return 0, headerInvalid
	case le.Uint32(b[8:]) != segmentVersion:
		return 0, headerOtherVersion
	}
	return le.Uint64(b[24:]), headerValid
}

// A gap is a part of a segment in which Open found no valid header.
type gap struct{ from, to int64 }

// inGap reports whether Open counted the byte at off as damaged.
func (s *segment) inGap(off int64) bool {
	return slices.ContainsFunc(s.gaps, func(g gap) bool { return g.from <= off && off < g.to })
}

// scanHeaders reads all record headers in f and counts the records at or above watermark. It skips
// records that are also in an earlier segment, which happens after a partial write.
func (s *segment) scanHeaders(f vfs.File, watermark uint64) {
	sc := &scanner{f: f, id: s.id, size: s.size}
	for off := s.start; ; {
		h, at, ok := sc.findRecord(off)
		if at > off {
			s.gaps = append(s.gaps, gap{off, at})
		}
		if !ok {
			return
		}

		// A shorter gap, such as a damaged segment header, had no room for a record.
		if at-off >= headerBytes && h.seq > watermark {
			s.hasUnackedGap = true
		}
		if h.seq > s.last {
			s.countRecord(h, watermark)
		}
		off = at + h.size()
	}
}

// countRecord accounts for a record that scanHeaders has found.
func (s *segment) countRecord(h recordHeader, watermark uint64) {
	s.last = h.seq
	if h.seq < watermark {
		return
	}

	if s.unacked.records == 0 {
		s.oldest = h.minTime
	}
	s.unacked.addRecord(h)
}

// A segmentSource provides the bytes of a segment: an open file or a cachedSuffix.
type segmentSource interface {
	io.ReaderAt
	io.Closer
}

// A segmentList holds segments from oldest to newest, with ascending sequence numbers.
type segmentList []*segment

// findSegment returns the first segment that ends at or after seq, or nil.
func (l segmentList) findSegment(seq uint64) *segment {
	if i := sort.Search(len(l), func(i int) bool { return l[i].last >= seq }); i < len(l) {
		return l[i]
	}
	return nil
}

func (l segmentList) totalBytes() (sum int64) {
	for _, s := range l {
		sum += s.size
	}
	return sum
}

func (l *segmentList) remove(s *segment) {
	*l = slices.DeleteFunc(*l, func(other *segment) bool { return other == s })
}
