package memory

import (
	"sync"
)

// maxPooledBytes is the capacity above which a buffer is left to the garbage collector.
const maxPooledBytes = 4 << 20

// A BufferPool reuses the buffers for messages of similar sizes. The zero value is ready.
type BufferPool struct{ pool sync.Pool }

// Get returns an empty buffer with at least the given capacity.
func (p *BufferPool) Get(capacity int) []byte {
	if b, ok := p.pool.Get().(*[]byte); ok && cap(*b) >= capacity {
		return (*b)[:0]
	}
	return make([]byte, 0, capacity+min(capacity, maxPooledBytes)/16)
}

// Put returns a buffer that is no longer referenced.
func (p *BufferPool) Put(b []byte) {
	if cap(b) > 0 && cap(b) <= maxPooledBytes {
		p.pool.Put(&b)
	}
}
