package watch

import (
	"context"
	"errors"
	"net/url"
	"testing"
	"testing/synctest"
	"time"
)

// An unreachable server is retried every few seconds, so that its recovery is detected soon. An
// error response is returned immediately.
func TestRequestIsRetriedUntilServerResponds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		unreachable := &url.Error{Op: "Get", URL: "https://x", Err: errors.New("connection refused")}
		start, requests := time.Now(), 0
		err := retryUntilResponse(t.Context(), func() error {
			requests++
			if time.Since(start) < 2*time.Minute {
				return unreachable
			}
			return nil
		})
		if took := time.Since(start); err != nil || took > 2*time.Minute+maxBackoff || requests > 40 {
			t.Errorf("%v after %s and %d requests", err, took, requests)
		}

		forbidden := errors.New("forbidden")
		start = time.Now()
		if err := retryUntilResponse(t.Context(), func() error { return forbidden }); err != forbidden || time.Since(start) > 0 {
			t.Errorf("a rejected request returned %v after %s", err, time.Since(start))
		}

		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		defer cancel()
		if err := retryUntilResponse(ctx, func() error { return unreachable }); !errors.Is(err, unreachable) || ctx.Err() == nil {
			t.Errorf("cancellation while the server is unreachable returned %v", err)
		}
	})
}
