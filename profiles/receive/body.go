package receive

import (
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"

	"connectrpc.com/connect"

	"github.com/divvy-collector/divvy/base/decodesize"
	"github.com/divvy-collector/divvy/base/memory"
	"github.com/divvy-collector/divvy/profiles"
)

// readBody returns the body of a request, decompressed if its Content-Encoding is gzip.
func readBody(w http.ResponseWriter, req *http.Request, reserved *memory.Reservation) ([]byte, error) {
	in := memory.LimitBody(w, req, maxBody)
	if req.Header.Get("Content-Encoding") == "gzip" {
		z, err := gzip.NewReader(in)
		if err != nil {
			return nil, fmt.Errorf("decompress body: %w", err)
		}
		in = http.MaxBytesReader(w, z, maxBody)
		req.Header.Del("Content-Encoding")
	}

	body, err := reserved.ReadAll(in, req.ContentLength)
	if err != nil {
		return nil, fmt.Errorf("read body: %w", err)
	}
	return body, nil
}

// chooseCodes returns the HTTP status and the Connect code for a request that cannot be read.
func chooseCodes(err error) (int, connect.Code) {
	_, tooLarge := errors.AsType[*http.MaxBytesError](err)
	switch {
	case tooLarge || memory.IsTooLarge(err):
		return http.StatusRequestEntityTooLarge, connect.CodeResourceExhausted
	case memory.IsExhausted(err):
		return http.StatusServiceUnavailable, connect.CodeUnavailable
	}
	return http.StatusBadRequest, connect.CodeInvalidArgument
}

func convertError(err error) error {
	_, code := chooseCodes(err)
	return connect.NewError(code, err)
}

type reservationKey struct{}

// maxGzipRatio is the largest factor by which gzip shrinks data.
const maxGzipRatio = 1032

// reserveBody reads the body before next does, because package connect would allocate it without a
// reservation.
func (r *Receiver) reserveBody(next http.Handler) http.HandlerFunc {
	errorWriter := connect.NewErrorWriter()
	return func(w http.ResponseWriter, req *http.Request) {
		reserved := r.memory.ReserveForRequest()
		defer reserved.Release()

		body, err := readBody(w, req, &reserved)
		size := len(body)
		// The first byte of a gRPC message is 1 if the message is compressed.
		if req.Header.Get("Grpc-Encoding") == "gzip" && size > 0 && body[0] == 1 {
			size = min(maxBody, maxGzipRatio*size)
		}
		if err == nil {
			err = reserved.Grow(size + len(body)) // the buffer of connect, and the copy of rawCodec
		}
		if err != nil {
			_ = errorWriter.Write(w, req, convertError(err))
			return
		}

		req = req.WithContext(context.WithValue(req.Context(), reservationKey{}, &reserved))
		req.Body = io.NopCloser(bytes.NewReader(body))
		req.ContentLength = int64(len(body))
		next.ServeHTTP(w, req)
	}
}

// A rawCodec leaves the decoding to the handler, since a codec has no context for the reservation.
type rawCodec struct {
	connect.Codec
	estimate func([]byte) (int, error)
}

// A rawRequest is an encoded pushRequest.
type rawRequest struct {
	body  []byte
	codec rawCodec
}

// Unmarshal implements connect.Codec.
func (c rawCodec) Unmarshal(b []byte, message any) error {
	if req, ok := message.(*rawRequest); ok {
		req.body = bytes.Clone(b) // connect reuses b
		req.codec = c
	}
	return nil
}

// pushSizes gives the decoded sizes of the elements of a pushRequest.
var pushSizes = &decodesize.Message{1: {Bytes: 128, Inner: &decodesize.Message{1: {Bytes: 64}, 2: {Bytes: 256}}}}

// maxElementBytes limits the total of these sizes. It allows about a million profiles.
const maxElementBytes = 256 << 20

// decode reserves the memory of the decoded request, and then decodes it.
func (r *rawRequest) decode(ctx context.Context) (req pushRequest, err error) {
	if len(r.body) == 0 {
		return req, nil
	}

	elements, err := r.codec.estimate(r.body)
	if err != nil {
		return req, err
	}
	if elements > maxElementBytes {
		return req, &memory.Error{Needed: int64(elements), Free: maxElementBytes, TooLarge: true}
	}

	if err := ctx.Value(reservationKey{}).(*memory.Reservation).Grow(elements + len(r.body)); err != nil {
		return req, err
	}

	err = r.codec.Codec.Unmarshal(r.body, &req)
	return req, err
}

// reserveLabels reserves the memory of the labels in the records of a queue, which repeat those of a
// series for each profile.
func reserveLabels(ctx context.Context, list []profiles.Profile) error {
	var bytes int64
	for _, p := range list {
		bytes += int64(p.Labels.ByteSize())
	}
	if err := memory.CheckExpansion(bytes); err != nil {
		return err
	}

	return ctx.Value(reservationKey{}).(*memory.Reservation).Grow(2 * int(bytes)) // the records, and their write
}
