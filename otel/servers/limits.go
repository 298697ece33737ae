package servers

import (
	"net/http"

	"go.opentelemetry.io/collector/config/confighttp"
	"go.opentelemetry.io/collector/consumer/consumererror"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/divvy-collector/divvy/base/memory"
	"github.com/divvy-collector/divvy/otel"
)

// maxDecodedBytes is the limit of the memory for the elements of one request. Requests of real
// senders take about five times their length.
const maxDecodedBytes = 512 << 20

func findMaxBodyBytes(cfg *confighttp.ServerConfig) int64 {
	if cfg.MaxRequestBodySize <= 0 {
		return 20 << 20 // the library's default
	}
	return cfg.MaxRequestBodySize
}

// ReserveDecoded reserves the memory for decoding and forwarding a request. estimate is a function
// of package decodesize. The error is a status.
func ReserveDecoded(reserved *memory.Reservation, body []byte, estimate func([]byte) (int, error)) error {
	elements, err := estimate(body)
	if limit := max(maxDecodedBytes, 8*len(body)); err == nil && elements > limit {
		err = &memory.Error{Needed: int64(elements), Free: int64(limit), TooLarge: true}
	}
	if err == nil {
		err = reserved.Grow(elements + 2*len(body)) // the strings, and the record for the queue
	}
	if err != nil {
		return otel.ConvertRequestError(err).Err()
	}
	return nil
}

// ConvertConsumerError returns the error of the next component as a status. Unless it is
// permanent, the sender retries.
func ConvertConsumerError(err error) error {
	if err == nil {
		return nil
	}
	if s, ok := status.FromError(err); ok {
		return s.Err()
	}
	if consumererror.IsPermanent(err) {
		return status.Error(codes.Internal, err.Error())
	}
	return status.Error(codes.Unavailable, err.Error())
}

// ConvertToHTTP returns the HTTP status for a gRPC status, as OTLP maps them.
func ConvertToHTTP(s *status.Status) int {
	switch s.Code() {
	case codes.Canceled, codes.DeadlineExceeded, codes.Aborted, codes.OutOfRange, codes.Unavailable, codes.DataLoss:
		return http.StatusServiceUnavailable
	case codes.ResourceExhausted:
		if otel.IsTooLarge(s) {
			return http.StatusRequestEntityTooLarge
		}
		return http.StatusTooManyRequests
	case codes.InvalidArgument:
		return http.StatusBadRequest
	case codes.Unauthenticated:
		return http.StatusUnauthorized
	case codes.PermissionDenied:
		return http.StatusForbidden
	case codes.Unimplemented:
		return http.StatusNotFound
	}
	return http.StatusInternalServerError
}
