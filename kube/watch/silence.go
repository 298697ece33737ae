package watch

import (
	"context"
	"errors"
	"net/url"
	"time"

	"github.com/divvy-collector/divvy/internal/backoff"
)

// Pauses between two questions that nobody answers.
const (
	minBackoff = time.Second
	maxBackoff = 8 * time.Second
)

// retryUntilResponse calls ask until a server answers it, be it with a refusal, or ctx is
// done. It returns the last error.
//
// The library would do so too, but with pauses that grow to a minute, which it
// still keeps when the server is back. What the server answers is left to it: a
// server that says no is not to be asked often.
func retryUntilResponse(ctx context.Context, request func() error) error {
	for retry := (backoff.Backoff{Min: minBackoff, Max: maxBackoff}); ; {
		err := request()
		if !isTransportError(err) || !backoff.Sleep(ctx, backoff.AddJitter(retry.Next())) {
			return err
		}
	}
}

// isTransportError reports whether a question did not reach a server: the connection
// was refused, or broke.
func isTransportError(err error) bool {
	var transport *url.Error
	return errors.As(err, &transport) && !errors.Is(err, context.Canceled)
}
