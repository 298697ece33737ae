package backoff

import (
	"context"
	"math"
	"testing"
	"testing/synctest"
	"time"
)

func TestDelay(t *testing.T) {
	f := func(minDelay, maxDelay time.Duration, retries int, want time.Duration) {
		t.Helper()
		if got := Delay(minDelay, maxDelay, retries); got != want {
			t.Errorf("Delay(%v, %v, %d) = %v, want %v", minDelay, maxDelay, retries, got, want)
		}
	}
	f(time.Second, time.Minute, 0, time.Second)
	f(time.Second, time.Minute, 5, 32*time.Second)
	f(time.Second, time.Minute, 6, time.Minute)
	f(time.Second, time.Minute, 1000, time.Minute)
	f(time.Hour, time.Minute, 0, time.Minute)
	f(time.Hour, math.MaxInt64, 40, math.MaxInt64)
}

func TestWaitDoublesUntilResetOrCancellation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 8*time.Second)
		defer cancel()
		b := Backoff{Min: time.Second, Max: 3 * time.Second}
		f := func(want time.Duration, wantRetry bool) {
			t.Helper()
			start := time.Now()
			if retry := b.Wait(ctx); retry != wantRetry || time.Since(start) != want {
				t.Errorf("Wait returned %t after %v, want %t after %v", retry, time.Since(start), wantRetry, want)
			}
		}
		f(time.Second, true)
		f(2*time.Second, true)
		f(3*time.Second, true)
		b.Reset()
		f(time.Second, true)
		f(time.Second, false)
	})
}
