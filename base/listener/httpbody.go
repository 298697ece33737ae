package listener

import (
	"crypto/subtle"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/klauspost/compress/gzip"

	"github.com/divvy-collector/divvy/base/decodesize"
	"github.com/divvy-collector/divvy/base/memory"
)

// This file reads requests within a size limit and the memory budget, and chooses the status
// with which they are rejected.

// A RequestError has the HTTP status with which a request is rejected.
type RequestError struct {
	Status int
	Err    error
}

func (e *RequestError) Error() string { return e.Err.Error() }
func (e *RequestError) Unwrap() error { return e.Err }

// RequestErrorf returns a RequestError with a formatted message.
func RequestErrorf(status int, format string, args ...any) error {
	return &RequestError{status, fmt.Errorf(format, args...)}
}

// ReadBody returns the body of r. The limit applies before and after decompression.
func ReadBody(r *http.Request, limit int64, reserved *memory.Reservation) ([]byte, error) {
	in := memory.LimitBody(nil, r, limit)
	switch encoding := strings.ToLower(r.Header.Get("Content-Encoding")); encoding {
	case "", "identity":
		body, err := reserved.ReadAll(in, r.ContentLength)
		return body, describeLimit(err)
	case "gzip":
		return Gunzip(in, limit, reserved)
	default:
		return nil, RequestErrorf(http.StatusUnsupportedMediaType, "unknown Content-Encoding %.40q; use gzip or none", encoding)
	}
}

// Gunzip decompresses at most limit bytes.
func Gunzip(compressed io.Reader, limit int64, reserved *memory.Reservation) ([]byte, error) {
	in, err := gzip.NewReader(compressed)
	if err != nil {
		return nil, describeLimit(fmt.Errorf("read gzip: %w", err))
	}

	body, err := reserved.ReadAll(http.MaxBytesReader(nil, in, limit), 0)
	return body, describeLimit(err)
}

func describeLimit(err error) error {
	if e, ok := errors.AsType[*http.MaxBytesError](err); ok {
		return RequestErrorf(http.StatusRequestEntityTooLarge, "the data has more than %d bytes; send smaller batches", e.Limit)
	}
	return err
}

// maxDecodedBytes bounds one document in a process without a memory limit.
const maxDecodedBytes = 256 << 20

// DecodeJSON is like json.Unmarshal, and first reserves the memory of the result.
func DecodeJSON(text []byte, to any, reserved *memory.Reservation) error {
	size, err := decodesize.EstimateJSON(text)
	if err != nil {
		return err
	}
	if size > maxDecodedBytes {
		return &memory.Error{Needed: int64(size), Free: maxDecodedBytes, TooLarge: true}
	}
	if err := reserved.Grow(size + len(text)); err != nil {
		return err
	}

	err = json.Unmarshal(text, to)
	if e, ok := errors.AsType[*json.UnmarshalTypeError](err); ok { // its message names types of Go
		return fmt.Errorf("decode JSON: unexpected %.40s at byte %d", e.Value, e.Offset)
	}
	if err != nil {
		return fmt.Errorf("decode JSON: %w", err)
	}
	return nil
}

// ChooseStatus returns the HTTP status for an error. The default is 400.
func ChooseStatus(err error) int {
	switch e, ok := errors.AsType[*RequestError](err); {
	case ok:
		return e.Status
	case memory.IsTooLarge(err):
		return http.StatusRequestEntityTooLarge
	case memory.IsExhausted(err):
		return http.StatusServiceUnavailable
	}
	return http.StatusBadRequest
}

// RejectRequest responds with an error as text.
func RejectRequest(w http.ResponseWriter, err error) {
	code := ChooseStatus(err)
	if code == http.StatusServiceUnavailable || code == http.StatusTooManyRequests {
		w.Header().Set("Retry-After", "1")
	}
	http.Error(w, err.Error(), code)
}

// CheckKey requires a header to equal key, unless that is empty.
func CheckKey(r *http.Request, header, key string) error {
	if key != "" && subtle.ConstantTimeCompare([]byte(r.Header.Get(header)), []byte(key)) != 1 {
		return RequestErrorf(http.StatusUnauthorized, "the header %s is missing or wrong", header)
	}
	return nil
}
