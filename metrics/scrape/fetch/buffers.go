package fetch

import (
	"math/bits"
	"sync"
)

// Buffers pools byte slices by size class: class i holds slices with a capacity of at least 2^i
// bytes. Body sizes differ by orders of magnitude between targets, but hardly between scrapes.
//
// Large buffers are needed only briefly in each interval, so they are not pooled but mapped at
// about the requested size, and unmapped after use. That keeps them off the Go heap, which would
// otherwise grow permanently by the largest body plus the garbage collector's headroom.
//
// The zero Buffers is ready to use, and is safe for concurrent use. A buffer must not be accessed
// after Put, which may unmap it.
type Buffers struct {
	classes [maxClass + 1]sync.Pool

	mu     sync.Mutex
	mapped map[*byte][]byte // large buffers in use, by their first byte
}

// The smallest and the largest pooled size class.
const minClass, maxClass = 12, 20

// Get returns an empty slice with a capacity of at least size bytes. It is meant for buffers that
// will probably be filled: their memory is populated up front, at half the cost of a fault per
// page.
func (p *Buffers) Get(size int) []byte { return p.get(size, true) }

// get implements Get. If populate is set, the pages of a large buffer are faulted in at once.
func (p *Buffers) get(size int, populate bool) []byte {
	if size >= 1<<maxClass {
		return p.mapBuffer(size+size/16, populate) // the next body may have grown a little
	}

	class := max(minClass, bits.Len(uint(size)))
	if b, ok := p.classes[class].Get().(*[]byte); ok {
		return (*b)[:0]
	}
	return make([]byte, 0, 1<<class)
}

// mapBuffer maps a large buffer, and falls back to the heap.
func (p *Buffers) mapBuffer(size int, populate bool) []byte {
	b, err := mapBytes(size, populate)
	if err != nil {
		return make([]byte, 0, size)
	}

	p.mu.Lock()
	defer p.mu.Unlock()
	if p.mapped == nil {
		p.mapped = map[*byte][]byte{}
	}
	p.mapped[&b[0]] = b
	return b[:0]
}

// Grow copies b into a buffer with a capacity of at least size bytes, and releases b. Bytes that a
// target has announced but not sent use no memory.
func (p *Buffers) Grow(b []byte, size int) []byte {
	grown := append(p.get(size, false), b...)
	p.Put(b)
	return grown
}

// Put releases a buffer.
func (p *Buffers) Put(b []byte) {
	class := bits.Len(uint(cap(b))) - 1
	switch {
	case cap(b) > 1<<maxClass:
		p.unmapBuffer(&b[:1][0])
	case class >= minClass:
		p.classes[class].Put(&b)
	}
}

// unmapBuffer unmaps the large buffer that starts at first, unless it is on the heap.
func (p *Buffers) unmapBuffer(first *byte) {
	p.mu.Lock()
	b := p.mapped[first]
	delete(p.mapped, first)
	p.mu.Unlock()

	if b != nil {
		unmapBytes(b)
	}
}
