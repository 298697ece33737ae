package fetch

import (
	"errors"
	"io"
)

// ReadAll appends the content of r to b. Both b and the result belong to p. At limit bytes or more
// it returns ErrBodyLimit, and may be called again with a higher limit.
func (p *Buffers) ReadAll(r io.Reader, b []byte, limit int64) ([]byte, error) {
	for {
		if len(b) == cap(b) {
			b = p.Grow(b, nextCapacity(b))
		}

		n, err := r.Read(b[len(b):cap(b)])
		b = b[:len(b)+n]
		switch {
		case int64(len(b)) >= limit:
			return b, ErrBodyLimit
		case errors.Is(err, io.EOF):
			return b, nil
		case err != nil:
			return b, err
		}
	}
}

// nextCapacity returns the capacity to which b should grow. A large buffer grows by less, since it
// is copied once anyway.
func nextCapacity(b []byte) int {
	if cap(b) >= 1<<maxClass {
		return cap(b) + cap(b)/2
	}
	return 2 * cap(b)
}
