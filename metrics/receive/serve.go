package receive

import (
	"errors"
	"fmt"
	"mime"
	"net/http"
	"strconv"

	"github.com/klauspost/compress/snappy"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/memory"
)

// A statusError is an error with an HTTP status. Senders drop a request after 4xx and retry it
// after 5xx.
type statusError struct {
	status int
	err    error
}

// Error returns the message of the underlying error.
func (e statusError) Error() string { return e.err.Error() }

// Unwrap returns the underlying error.
func (e statusError) Unwrap() error { return e.err }

func statusErrorf(status int, format string, args ...any) error {
	return statusError{status: status, err: fmt.Errorf(format, args...)}
}

// ServeHTTP serves one request. The status is one of:
//
//	204  the whole request is committed
//	400  malformed; the valid series are committed
//	405, 413, 415  wrong method, too large, wrong content type
//	503  not committed, or only in part; the sender should retry
func (r *Receiver) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	s := r.state.Load()
	message, err := checkHeaders(req, s)
	if err != nil {
		r.writeResponse(s, w, err)
		return
	}

	n, err := r.handleWrite(s, message, w, req)
	if message == MessageV2 {
		w.Header().Set("X-Prometheus-Remote-Write-Samples-Written", strconv.Itoa(n.samples))
		w.Header().Set("X-Prometheus-Remote-Write-Histograms-Written", strconv.Itoa(n.histograms))
		w.Header().Set("X-Prometheus-Remote-Write-Exemplars-Written", strconv.Itoa(n.exemplars))
	}
	r.writeResponse(s, w, err)
}

// writeResponse writes the response for err, which is nil on success.
func (r *Receiver) writeResponse(s *receiverState, w http.ResponseWriter, err error) {
	if err == nil {
		w.WriteHeader(http.StatusNoContent)
		return
	}

	status := http.StatusServiceUnavailable
	var statusErr statusError
	switch {
	case memory.IsTooLarge(err):
		status = http.StatusRequestEntityTooLarge
	case !memory.IsExhausted(err) && errors.As(err, &statusErr):
		status = statusErr.status
	}

	r.logLimit.Do(func() { s.conf.Log.Warn("request rejected", "status", status, "err", err) })
	http.Error(w, err.Error(), status)
}

// checkHeaders validates the method and headers, and returns the name of the protobuf message.
func checkHeaders(req *http.Request, s *receiverState) (string, error) {
	if req.Method != http.MethodPost {
		return "", statusErrorf(http.StatusMethodNotAllowed, "method %s: use POST", req.Method)
	}
	if e := req.Header.Get("Content-Encoding"); e != "" && e != "snappy" {
		return "", statusErrorf(http.StatusUnsupportedMediaType, "content encoding %q: use snappy", e)
	}

	message := MessageV1
	if text := req.Header.Get("Content-Type"); text != "" {
		kind, params, err := mime.ParseMediaType(text)
		if err != nil || kind != "application/x-protobuf" {
			return "", statusErrorf(http.StatusUnsupportedMediaType, "content type %q: use application/x-protobuf", text)
		}
		if params["proto"] != "" {
			message = params["proto"]
		}
	}

	if !s.acceptsMessage(message) {
		return "", statusErrorf(http.StatusUnsupportedMediaType,
			"message %q is not accepted: send one of %v", message, s.conf.Messages)
	}
	return message, nil
}

// handleWrite decodes, stores and commits the request.
func (r *Receiver) handleWrite(
	s *receiverState, message string, w http.ResponseWriter, req *http.Request,
) (writeStats, error) {
	tenant, err := readTenant(s.conf, req)
	if err != nil {
		return writeStats{}, err
	}

	reserved := s.conf.Memory.ReserveForRequest()
	defer reserved.Release()

	compressed, err := readBody(s.conf, w, req, &reserved)
	if err != nil {
		return writeStats{}, err
	}

	release, err := r.acquireDecodePermit(req.Context())
	if err != nil {
		return writeStats{}, err
	}
	defer release()

	body, err := decompressBody(s.conf, compressed, &reserved)
	if err != nil {
		return writeStats{}, err
	}
	in, err := decodeRequest(s.conf, message, body, &reserved)
	if err != nil {
		return writeStats{}, statusErrorf(http.StatusBadRequest, "%w", err)
	}
	if err := assignTenant(s.conf, tenant, in.series, &reserved); err != nil {
		return writeStats{}, err
	}

	if !s.conf.Metadata {
		in.families = r.families.selectHints(tenant, in.families)
	}
	r.families.storeMetadata(tenant, in.families)

	n, err := r.storeInParts(req.Context(), s, in.series)
	if err != nil {
		return writeStats{}, err
	}

	release() // a commit takes time, but no memory
	reserved.Release()
	if err := s.cache.sink.Flush(req.Context()); err != nil {
		return writeStats{}, fmt.Errorf("commit: %w", err)
	}

	if err := in.joinErrors(); err != nil {
		failure := accounting.Failure{Error: "the samples or their labels are not valid", Content: err.Error(), Status: accounting.InvalidInput}
		s.conf.Flow.Ledger().AddFailed(accounting.Samples, in.countSkipped(), failure)
		return n, statusErrorf(http.StatusBadRequest, "%w", err)
	}
	return n, nil
}

// readBody returns the body as it was sent.
func readBody(cfg Config, w http.ResponseWriter, req *http.Request, reserved *memory.Reservation) ([]byte, error) {
	compressed, err := reserved.ReadAll(memory.LimitBody(w, req, int64(cfg.MaxBodyBytes)), req.ContentLength)
	var large *http.MaxBytesError
	switch {
	case errors.As(err, &large):
		return nil, statusErrorf(http.StatusRequestEntityTooLarge, "a body of more than %d bytes", cfg.MaxBodyBytes)
	case err != nil:
		return nil, statusErrorf(http.StatusBadRequest, "read body: %w", err)
	}
	return compressed, nil
}

// maxSnappyRatio bounds the compression of Snappy, in which a copy of 64 bytes takes three.
const maxSnappyRatio = 22

// decompressBody decompresses the body, unless the result would be too large.
func decompressBody(cfg Config, compressed []byte, reserved *memory.Reservation) ([]byte, error) {
	size, err := snappy.DecodedLen(compressed)
	switch {
	case err != nil:
		return nil, statusErrorf(http.StatusBadRequest, "decompress body: %w", err)
	case size > cfg.MaxDecodedBytes:
		return nil, statusErrorf(http.StatusRequestEntityTooLarge,
			"a body of %d bytes decompressed, more than %d", size, cfg.MaxDecodedBytes)
	case size > maxSnappyRatio*len(compressed):
		return nil, statusErrorf(http.StatusBadRequest, "decompress body: %d bytes cannot hold %d", len(compressed), size)
	}

	if err := reserved.Grow(size); err != nil {
		return nil, err
	}
	body, err := snappy.Decode(nil, compressed)
	if err != nil {
		return nil, statusErrorf(http.StatusBadRequest, "decompress body: %w", err)
	}
	return body, nil
}

// decodeRequest decodes a decompressed body.
func decodeRequest(cfg Config, message string, body []byte, reserved *memory.Reservation) (decodedRequest, error) {
	limit := maxExpansion * cfg.MaxDecodedBytes
	elements, err := requestSizes[message].Estimate(body)
	if err == nil && elements > limit {
		err = errTooLarge
	}
	if err == nil {
		err = reserved.Grow(elements + 2*len(body)) // the strings, and the labels
	}
	if err != nil {
		return decodedRequest{}, fmt.Errorf("decode request: %w", err)
	}

	if message == MessageV2 {
		return decodeV2(body, limit, cfg.Typed, reserved)
	}
	return decodeV1(body, limit)
}
