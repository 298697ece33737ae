package memory

import (
	"io"
	"net/http"
)

// initialCapacity is the size of the first buffer of ReadAll, in bytes.
const initialCapacity = 16 << 10

// Enlarge returns a copy of b with the given capacity, which replaces that of b in the reservation.
func (r *Reservation) Enlarge(b []byte, capacity int) ([]byte, error) {
	if capacity <= cap(b) {
		return b, nil
	}
	if err := r.Grow(capacity); err != nil {
		return b, err
	}
	r.Shrink(cap(b))
	return append(make([]byte, 0, capacity), b...), nil
}

// ReadAll is like io.ReadAll, and reserves its buffer. The buffer grows with the bytes that
// arrive, so a slow sender holds little memory. size is the announced length, or less than 1.
func (r *Reservation) ReadAll(in io.Reader, size int64) ([]byte, error) {
	return r.ReadInto(nil, in, size)
}

// ReadInto is like ReadAll, and begins with the memory of a used buffer if the body needs most of it.
func (r *Reservation) ReadInto(buffer []byte, in io.Reader, size int64) (b []byte, err error) {
	isWellUsed := size < 0 || int64(cap(buffer)) < 4*size
	if cap(buffer) > 0 && isWellUsed {
		b = buffer[:0]
		r.Force(cap(b)) // it exists already
	}

	for {
		if len(b) == cap(b) {
			capacity := max(initialCapacity, 2*len(b))
			if size > 0 && int64(len(b)) <= size && size <= 4*int64(capacity) {
				capacity = int(size) + 1 // the last read needs room to find the end
			}
			if b, err = r.Enlarge(b, capacity); err != nil {
				return nil, err
			}
		}

		n, err := in.Read(b[len(b):cap(b)])
		b = b[:len(b)+n]
		switch {
		case err == io.EOF:
			return b, nil
		case err != nil:
			return nil, err
		}
	}
}

// LimitBody is http.MaxBytesReader for the body of r. If the announced length exceeds the limit,
// the first read fails, so that the sender does not get a retryable error.
func LimitBody(w http.ResponseWriter, r *http.Request, limit int64) io.ReadCloser {
	if r.ContentLength > limit {
		return failingBody{&http.MaxBytesError{Limit: limit}}
	}
	return http.MaxBytesReader(w, r.Body, limit)
}

type failingBody struct{ err error }

func (b failingBody) Read([]byte) (int, error) { return 0, b.err }
func (failingBody) Close() error               { return nil }
