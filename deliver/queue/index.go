package queue

import (
	"slices"
	"sync"
	"time"
)

// An index is the in-memory state of a queue: the location of each record, and whether it is
// unread, in flight or acked. The writer, the reader and the cursor file share state only through
// it. It does no I/O and is safe for concurrent use.
//
// Invariant: a record leaves backlog once, when it is acked or counted in lost.
type index struct {
	mu       sync.Mutex // must be held to call the methods whose names end in Locked
	segs     segmentList
	tail     tailBuffer
	pool     groupPool
	inflight inflightList
	next     uint64       // lowest unread sequence number
	readTime int64        // MinTime of the record read last, Unix ms
	backlog  recordTotals // the unacked records
	lost     Stats        // only the loss and damage counters are used
	cursor   cursorProgress
	faults   diskFaults
}

// loadRecovered initialises x. It must be called before x is shared.
func (x *index) loadRecovered(r *recovery) {
	x.segs = r.segs
	x.next = r.watermark
	x.backlog = r.backlog
	x.lost = r.lost
	x.updateCursorBlock()
}

// Buffers.

// acquireGroup returns an empty group with one reference and room for n bytes.
func (x *index) acquireGroup(n int) *recordGroup {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.pool.acquire(n)
}

// releaseGroup drops one reference to g.
func (x *index) releaseGroup(g *recordGroup) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.pool.release(g)
}

func (x *index) shrinkPool() {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.pool.freeIdle()
}

func (x *index) trimTailLocked() { x.tail.evictGroups(x.watermarkLocked(), x.next, &x.pool) }

// Appending.

// hasPending reports whether any group is not yet on disk.
func (x *index) hasPending() bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.tail.pendingBytes > 0
}

// admitPending returns ErrFull, and counts g as rejected, if the pending groups and g together
// exceed maxBytes.
func (x *index) admitPending(g *recordGroup, maxBytes int64) error {
	x.mu.Lock()
	defer x.mu.Unlock()

	if x.tail.pendingBytes+int64(len(g.buf)) <= maxBytes {
		return nil
	}
	x.lost.RefusedItems += sumRecords(g.buf).items
	return ErrFull
}

// pushGroup adds g to the backlog and the tail, which takes over the caller's reference.
func (x *index) pushGroup(g *recordGroup) {
	x.mu.Lock()
	defer x.mu.Unlock()

	x.backlog.addTotals(sumRecords(g.buf))
	x.tail.pushGroup(g)
	x.trimTailLocked()
}

// acquirePending returns a new reference to the oldest pending group, or nil.
func (x *index) acquirePending() *recordGroup {
	x.mu.Lock()
	defer x.mu.Unlock()

	for _, g := range x.tail.groups {
		if g.seg == nil {
			g.refs++
			return g
		}
	}
	return nil
}

// commitGroup records that g was written to the end of s. Records that were acked while g was
// pending are not counted in s.unacked.
func (x *index) commitGroup(g *recordGroup, s *segment) {
	x.mu.Lock()
	defer x.mu.Unlock()

	g.seg = s
	g.off = s.size
	s.size += int64(len(g.buf))
	s.last = g.last

	for buf := g.buf; len(buf) > 0; {
		h := parseHeader(buf)
		if h.seq >= x.next || x.inflight.findUnacked(h.seq) != nil {
			if s.unacked.records == 0 {
				s.oldest = h.minTime
			}
			s.unacked.addRecord(h)
		}
		buf = buf[h.size():]
	}

	if g.queued {
		x.tail.markWritten(g)
		x.trimTailLocked()
	}
}

// Reading.

// locateNext returns the location of the next unread record: a new reference to a group of the
// tail, or a segment and its current size. Both are nil if there is no unread record.
func (x *index) locateNext() (*recordGroup, *segment, int64) {
	x.mu.Lock()
	defer x.mu.Unlock()

	// A group that starts after x.next is next only if no segment has unread records.
	s := x.segs.findSegment(x.next)
	if g := x.tail.findGroup(x.next); g != nil {
		if g.first <= x.next || s == nil {
			g.refs++
			return g, nil, 0
		}
	}

	if s == nil {
		return nil, nil, 0
	}
	return nil, s, s.size
}

// isUnread reports whether the record seq has been neither read nor dropped.
func (x *index) isUnread(seq uint64) bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	return seq >= x.next
}

// markInflight marks the record h of g as in flight, unless it was already read or dropped.
// blocked is true if it must wait for acks because the number of lanes has changed. See
// countLateLocked for uncounted.
func (x *index) markInflight(h recordHeader, g *recordGroup, uncounted *segment, lanesChanged bool) (marked, blocked bool) {
	x.mu.Lock()
	defer x.mu.Unlock()

	switch {
	case h.seq < x.next:
		return false, false
	case x.inflight.unacked > 0 && lanesChanged:
		return false, true
	}

	x.countLateLocked(h, uncounted)
	x.readTime = h.minTime
	x.next = h.seq + 1
	x.inflight.add(h, g)
	g.refs++
	return true, false
}

// countLateLocked counts a record that was unreadable during Open. uncounted is the segment of
// such a record, and nil for any other.
func (x *index) countLateLocked(h recordHeader, uncounted *segment) {
	if uncounted != nil {
		x.backlog.addRecord(h)
		uncounted.unacked.addRecord(h)
	}
}

// finishGroup drops the reader's reference to g, which it has read to the end.
func (x *index) finishGroup(g *recordGroup) {
	x.mu.Lock()
	defer x.mu.Unlock()

	if g.seg != nil { // read from the tail, so the reader can skip it in the file
		g.seg.readOffset = g.off + int64(len(g.buf))
	}
	x.pool.release(g)
	x.trimTailLocked()
}

// Acks and the cursor.

// ackRecords reports whether any of seqs was in flight, and whether the cursor must be written.
func (x *index) ackRecords(seqs []uint64) (acked, cursorBehind bool) {
	x.mu.Lock()
	defer x.mu.Unlock()

	for _, seq := range seqs {
		r := x.inflight.findUnacked(seq)
		if r == nil {
			continue
		}

		x.backlog.removeRecord(r.h)
		if s := x.segs.findSegment(seq); s != nil && s.first <= seq {
			s.unacked.removeRecord(r.h)
		}
		x.releasePayloadLocked(r)
		x.inflight.markAcked(r)
		acked = true
	}

	if acked {
		x.trimTailLocked()
	}
	return acked, acked && x.cursor.needsAdvance(x.watermarkLocked())
}

// releasePayload implements Queue.Release.
func (x *index) releasePayload(seq uint64) {
	x.mu.Lock()
	defer x.mu.Unlock()

	if r := x.inflight.findUnacked(seq); r != nil {
		x.releasePayloadLocked(r)
	}
}

func (x *index) releasePayloadLocked(r *inflightRecord) {
	if r.g != nil {
		x.pool.release(r.g)
		r.g = nil
	}
}

// watermarkLocked returns the lowest unacked sequence number.
func (x *index) watermarkLocked() uint64 {
	if records := x.inflight.records(); len(records) > 0 {
		return records[0].h.seq
	}
	return x.next
}

func (x *index) cursorState() (p cursorProgress, watermark uint64) {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.cursor, x.watermarkLocked()
}

// setCursorLive sets whether acks write the cursor, and returns the current watermark.
func (x *index) setCursorLive(live bool) (watermark uint64) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.cursor.live = live
	return x.watermarkLocked()
}

func (x *index) setCursorWritten(watermark uint64) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.cursor.written = watermark
}

// updateCursorBlock blocks cursor writes by acks exactly if a segment needs quarantine.
func (x *index) updateCursorBlock() {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.cursor.blocked = slices.ContainsFunc(x.segs, (*segment).needsQuarantine)
}

// Segments.

func (x *index) addSegment(s *segment) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.segs = append(x.segs, s)
}

// removeSegment removes a segment that has no records.
func (x *index) removeSegment(s *segment) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.segs.remove(s)
}

// filterSegments returns the segments that match. It calls match with mu held.
func (x *index) filterSegments(match func(*segment) bool) (list []*segment) {
	x.mu.Lock()
	defer x.mu.Unlock()

	for _, s := range x.segs {
		if match(s) {
			list = append(list, s)
		}
	}
	return list
}

// copyNewestSegments returns copies of the segments that make up the last maxBytes on disk, oldest
// first. The start of the first copy is moved to that limit.
func (x *index) copyNewestSegments(maxBytes int64) (list []segment) {
	x.mu.Lock()
	defer x.mu.Unlock()

	for i := len(x.segs) - 1; i >= 0 && maxBytes > 0; i-- {
		if s := *x.segs[i]; !s.deleted {
			maxBytes -= s.size
			s.start = max(s.start, -maxBytes)
			list = append(list, s)
		}
	}

	slices.Reverse(list)
	return list
}

func (x *index) diskBytes() int64 {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.segs.totalBytes()
}

// popAcked removes and returns the oldest segment if it is below the watermark and is not active.
// Any of its records that the reader never found are counted as damaged.
func (x *index) popAcked(active *segment) *segment {
	x.mu.Lock()
	defer x.mu.Unlock()

	if len(x.segs) == 0 || x.segs[0] == active || x.segs[0].last >= x.watermarkLocked() {
		return nil
	}

	s := x.segs[0]
	x.segs = x.segs[1:]
	if s.unacked.records > 0 {
		s.damaged = true
		x.lost.DamagedRecords += x.dropUnreadLocked(s).records
	}
	return s
}

// popOverLimit removes and returns the oldest segment if n more bytes would exceed maxBytes and it
// is not active. Its unread records are counted as dropped.
func (x *index) popOverLimit(active *segment, n, maxBytes int64) *segment {
	x.mu.Lock()
	defer x.mu.Unlock()

	if len(x.segs) == 0 || x.segs[0] == active || x.segs.totalBytes()+n <= maxBytes {
		return nil
	}

	s := x.segs[0]
	x.segs = slices.Delete(x.segs, 0, 1)

	dropped := x.dropUnreadLocked(s)
	x.lost.DroppedRecords += dropped.records
	x.lost.DroppedItems += dropped.items

	x.next = max(x.next, s.last+1)
	x.trimTailLocked()
	return s
}

// dropUnreadLocked removes the unread records of s from the backlog and returns their totals.
func (x *index) dropUnreadLocked(s *segment) recordTotals {
	unread := s.unacked
	unread.subtractTotals(x.inflight.sumUnacked(s.first, s.last))
	s.unacked.subtractTotals(unread)
	x.backlog.subtractTotals(unread)
	return unread
}

// Statistics.

func (x *index) snapshotStats() Stats {
	x.mu.Lock()
	defer x.mu.Unlock()

	s := x.lost
	s.Records = x.backlog.records
	s.Items = x.backlog.items
	s.Bytes = x.backlog.bytes
	s.InFlight = x.inflight.unacked
	s.OldestTime = x.oldestTimeLocked()
	s.Watermark = x.watermarkLocked()

	s.DiskBytes = x.segs.totalBytes()
	s.MemoryBytes = x.tail.pendingBytes
	s.Segments = len(x.segs)

	s.DiskFault = x.faults.findRecent(time.Now())
	s.Degraded = x.faults.firstError()
	if s.Degraded != nil {
		s.DegradedSince = x.faults.since
	}
	return s
}

// oldestTimeLocked computes Stats.OldestTime. The oldest record is in flight, in the first segment
// with unacked records, or in the first group of the tail.
func (x *index) oldestTimeLocked() int64 {
	if records := x.inflight.records(); len(records) > 0 {
		return records[0].h.minTime
	}

	if x.backlog.records == 0 {
		return 0
	}

	for _, s := range x.segs {
		if s.unacked.records > 0 {
			return max(s.oldest, x.readTime)
		}
	}
	if len(x.tail.groups) > 0 {
		return parseHeader(x.tail.groups[0].buf).minTime
	}
	return 0
}
