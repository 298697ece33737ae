package queue

import (
	"bytes"
	"slices"
	"sort"
)

// maxCachedBytes caps the groups that are on disk and also kept in memory for Next.
const maxCachedBytes = 1 << 20

// A tailBuffer holds the newest groups in order: first the cached ones, which are also on disk,
// then the pending ones, which are not. It is not safe for concurrent use.
type tailBuffer struct {
	groups       []*recordGroup
	cachedBytes  int64
	pendingBytes int64
}

// pushGroup appends g and takes over the caller's reference.
func (t *tailBuffer) pushGroup(g *recordGroup) {
	g.queued = true
	t.groups = append(t.groups, g)
	t.countBytes(g, 1)
}

// countBytes adds the size of g to its counter, or subtracts it if sign is -1.
func (t *tailBuffer) countBytes(g *recordGroup, sign int64) {
	n := sign * int64(len(g.buf))
	if g.seg != nil {
		t.cachedBytes += n
	} else {
		t.pendingBytes += n
	}
}

// markWritten counts a formerly pending group as cached.
func (t *tailBuffer) markWritten(g *recordGroup) {
	t.pendingBytes -= int64(len(g.buf))
	t.cachedBytes += int64(len(g.buf))
}

// evictGroups releases groups from the front to pool: any group below watermark, and cached groups
// that are below next or exceed maxCachedBytes.
func (t *tailBuffer) evictGroups(watermark, next uint64, pool *groupPool) {
	n := 0
	for _, g := range t.groups {
		isAcked := g.last < watermark
		isCached := g.seg != nil
		isDispensable := isCached && (g.last < next || t.cachedBytes > maxCachedBytes)
		if !isAcked && !isDispensable {
			break
		}

		t.countBytes(g, -1)
		g.queued = false
		pool.release(g)
		n++
	}

	if n > 0 {
		t.groups = slices.Delete(t.groups, 0, n)
	}
}

// findGroup returns the first group that ends at or after seq, or nil.
func (t *tailBuffer) findGroup(seq uint64) *recordGroup {
	i := sort.Search(len(t.groups), func(i int) bool { return t.groups[i].last >= seq })
	if i < len(t.groups) {
		return t.groups[i]
	}
	return nil
}

// salvageSegment makes the cached groups of the deleted segment s its only content, which may move
// its start. It returns the totals of the salvaged records from sequence number next on.
func (t *tailBuffer) salvageSegment(s *segment, next uint64) (sum recordTotals) {
	var r cachedSuffix
	for _, g := range t.groups {
		if g.seg != s || g.last < next {
			continue
		}

		if r.data == nil {
			r.off = g.off
			s.start = g.off
			s.first = g.first
		}
		r.data = append(r.data, g.buf...)

		for buf := g.buf; len(buf) > 0; {
			h := parseHeader(buf)
			if h.seq >= next {
				sum.addRecord(h)
			}
			buf = buf[h.size():]
		}
	}

	if r.data != nil {
		s.retained = r
	}
	return sum
}

// A cachedSuffix is the end of a deleted file, copied from the cache.
type cachedSuffix struct {
	off  int64 // of data in the file
	data []byte
}

func (s cachedSuffix) ReadAt(p []byte, off int64) (int, error) {
	return bytes.NewReader(s.data).ReadAt(p, off-s.off)
}

func (cachedSuffix) Close() error { return nil }
