package otlpclient

import (
	"fmt"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// explainTimeout adds the argument timeout to the error of a request that has reached that limit.
func explainTimeout(err error, elapsed, timeout time.Duration) error {
	if err == nil || timeout <= 0 || elapsed < timeout {
		return err
	}

	if s := status.Convert(err); s.Code() == codes.DeadlineExceeded {
		return status.Errorf(s.Code(), "%s (timeout: %s)", s.Message(), timeout)
	}
	return fmt.Errorf("%w (timeout: %s)", err, timeout)
}
