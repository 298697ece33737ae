package queue

import "slices"

const (
	idlePoolSize   = 2        // buffers that the pool keeps even if they are unused
	maxPoolSize    = 64       // buffers that it keeps while they are reused within a second
	maxSpareBytes  = 2 << 20  // their total capacity
	maxPooledBytes = 1 << 20  // larger buffers are not pooled
	bufferQuantum  = 16 << 10 // large capacities are a multiple of it
	minBufferBytes = 1 << 10  // small capacities double from here
)

// A recordGroup is a run of encoded records in memory, from one Append or one read of a file.
// index.mu guards all but the content of buf, which is constant while the group is referenced.
type recordGroup struct {
	buf         []byte
	refs        int      // from the tail, the reader and each record in flight
	first, last uint64   // sequence numbers; set only by Append
	queued      bool     // the group is in the tail
	seg         *segment // nil: the group is pending, that is, not yet on disk
	off         int64    // offset in seg
}

// sumRecords sums the encoded records in buf.
func sumRecords(buf []byte) (sum recordTotals) {
	for len(buf) > 0 {
		h := parseHeader(buf)
		sum.addRecord(h)
		buf = buf[h.size():]
	}
	return sum
}

// A groupPool reuses the buffers of unreferenced groups. It is not safe for concurrent use.
type groupPool struct {
	spare  []*recordGroup
	unused int // minimum length of spare since the last freeIdle
}

// acquire returns an empty group with one reference and room for n bytes.
func (p *groupPool) acquire(n int) *recordGroup {
	for i, g := range p.spare {
		if cap(g.buf) >= n {
			p.spare[i] = p.spare[len(p.spare)-1]
			p.spare = p.spare[:len(p.spare)-1]
			p.unused = min(p.unused, len(p.spare))
			*g = recordGroup{buf: g.buf[:0], refs: 1}
			return g
		}
	}
	return &recordGroup{buf: make([]byte, 0, roundUpCapacity(n)), refs: 1}
}

// release drops one reference to g.
func (p *groupPool) release(g *recordGroup) {
	g.refs--
	if g.refs < 0 {
		panic("BUG: group released too often")
	}
	if g.refs > 0 || cap(g.buf) > maxPooledBytes {
		return
	}

	// The newest buffer replaces the oldest ones, which may be too small.
	p.spare = append(p.spare, g)
	for len(p.spare) > maxPoolSize || p.sumSpareBytes() > maxSpareBytes {
		p.spare = slices.Delete(p.spare, 0, 1)
	}
	p.unused = min(p.unused, len(p.spare))
}

func (p *groupPool) sumSpareBytes() (bytes int) {
	for _, g := range p.spare {
		bytes += cap(g.buf)
	}
	return bytes
}

// freeIdle frees all but a few of the buffers that were unused since the last call.
func (p *groupPool) freeIdle() {
	if n := p.unused - idlePoolSize; n > 0 {
		p.spare = slices.Delete(p.spare, 0, n)
	}
	p.unused = len(p.spare)
}

// roundUpCapacity returns the capacity of a new buffer for n bytes. A small group may stay in
// memory for as long as the receiver is down, so it must not waste much.
func roundUpCapacity(n int) int {
	if n > bufferQuantum/2 {
		return (n + bufferQuantum - 1) / bufferQuantum * bufferQuantum
	}

	size := minBufferBytes
	for size < n {
		size *= 2
	}
	return size
}
