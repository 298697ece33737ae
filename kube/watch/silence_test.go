package watch

import (
	"context"
	"errors"
	"net/url"
	"testing"
	"testing/synctest"
	"time"
)

// A server that is away is asked every few seconds, so that its return is seen
// soon; what it answers is passed on at once.
func TestRequestIsRetriedUntilServerResponds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		unreachable := &url.Error{Op: "Get", URL: "https://x", Err: errors.New("connection refused")}
		start, requests := time.Now(), 0
		err := retryUntilResponse(t.Context(), func() error {
			if requests++; time.Since(start) < 2*time.Minute {
				return unreachable
			}
			return nil
		})
		if took := time.Since(start); err != nil || took > 2*time.Minute+maxBackoff || requests > 40 {
			t.Errorf("%v after %s and %d questions", err, took, requests)
		}

		forbidden := errors.New("forbidden")
		start = time.Now()
		if err := retryUntilResponse(t.Context(), func() error { return forbidden }); err != forbidden || time.Since(start) > 0 {
			t.Errorf("a refusal gives %v after %s", err, time.Since(start))
		}

		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		defer cancel()
		if err := retryUntilResponse(ctx, func() error { return unreachable }); !errors.Is(err, unreachable) || ctx.Err() == nil {
			t.Errorf("an end while nobody answers gives %v", err)
		}
	})
}
