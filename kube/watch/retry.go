package watch

import (
	"context"
	"errors"
	"net/url"
	"time"

	"github.com/divvy-collector/divvy/base/backoff"
)

// Backoff between requests that get no response.
const (
	minBackoff = time.Second
	maxBackoff = 8 * time.Second
)

// retryUntilResponse calls request until the server responds, even with an error, or ctx is done.
// It returns the last error.
//
// client-go would retry too, but its backoff grows to a minute and stays that long after the server
// recovers. Error responses are left to client-go, because rejected requests should not be repeated
// often.
func retryUntilResponse(ctx context.Context, request func() error) error {
	retry := backoff.Backoff{Min: minBackoff, Max: maxBackoff}
	for {
		err := request()
		if !isTransportError(err) {
			return err
		}

		if !backoff.Sleep(ctx, backoff.AddJitter(retry.Next())) {
			return err
		}
	}
}

// isTransportError reports whether a request failed without a response, because the connection was
// refused or broke.
func isTransportError(err error) bool {
	var transport *url.Error
	return errors.As(err, &transport) && !errors.Is(err, context.Canceled)
}
