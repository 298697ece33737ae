package httpsend

import (
	"io"
	"net/http"
	"sync"
	"sync/atomic"
)

var buffers = sync.Pool{New: func() any { return new(Buffer) }}

// A Buffer is pooled memory for the body of a request. It counts references, because net/http
// may still read a body after it has returned the response.
type Buffer struct {
	Bytes []byte
	refs  atomic.Int32
}

// NewBuffer returns a Buffer with one reference and arbitrary content.
func NewBuffer() *Buffer {
	b := buffers.Get().(*Buffer)
	b.refs.Store(1)
	return b
}

// Release drops one reference.
func (b *Buffer) Release() {
	if b.refs.Add(-1) == 0 {
		buffers.Put(b)
	}
}

// newReader returns a reader of the content, which holds a reference until it is closed.
func (b *Buffer) newReader() io.ReadCloser {
	b.refs.Add(1)
	return &bufferReader{buffer: b, rest: b.Bytes}
}

// A bufferReader may be closed while another goroutine reads.
type bufferReader struct {
	mu     sync.Mutex
	buffer *Buffer // nil after Close
	rest   []byte
}

func (r *bufferReader) Read(p []byte) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()

	switch {
	case r.buffer == nil:
		return 0, http.ErrBodyReadAfterClose
	case len(r.rest) == 0:
		return 0, io.EOF
	}

	n := copy(p, r.rest)
	r.rest = r.rest[n:]
	return n, nil
}

// Close may be called several times.
func (r *bufferReader) Close() error {
	r.mu.Lock()
	defer r.mu.Unlock()

	if r.buffer != nil {
		r.buffer.Release()
		r.buffer = nil
		r.rest = nil
	}
	return nil
}
