package otel

import (
	"errors"
	"fmt"
	"net/http"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/divvy-collector/divvy/base/memory"
)

// tooLargePrefix distinguishes a request that is too large from one that a rate limit rejects.
const tooLargePrefix = "request body too large: "

// ConvertRequestError returns the status for a request that could not be read or decoded.
func ConvertRequestError(err error) *status.Status {
	if tooLarge, ok := errors.AsType[*http.MaxBytesError](err); ok {
		advice := fmt.Sprintf("the limit is %d bytes; send smaller requests, or raise max_request_body_size", tooLarge.Limit)
		return status.New(codes.ResourceExhausted, tooLargePrefix+advice)
	}

	switch {
	case memory.IsExhausted(err):
		return status.New(codes.Unavailable, err.Error())
	case memory.IsTooLarge(err):
		return status.New(codes.ResourceExhausted, tooLargePrefix+err.Error())
	}
	return status.New(codes.InvalidArgument, err.Error())
}

// isMemoryError reports whether err is the status of a *memory.Error.
func isMemoryError(err error) bool {
	code := status.Code(err)
	return code == codes.Unavailable || code == codes.ResourceExhausted
}

// IsTooLarge reports whether s, which has the code ResourceExhausted, rejects a request for its size.
func IsTooLarge(s *status.Status) bool { return strings.Contains(s.Message(), tooLargePrefix) }
