package remote

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"
)

// The server is down for the first 15 s, and again after 30 s.
func TestOnlyFirstPollIsRetriedSoon(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 150*time.Second)
		defer cancel()

		start := time.Now()
		var polls []time.Duration
		runPeriodically(ctx, nil, time.Minute, func() error {
			at := time.Since(start)
			polls = append(polls, at)
			if at < 15*time.Second || at > 30*time.Second {
				return errors.New("down")
			}
			return nil
		})

		const want = "[0s 500ms 1.5s 3.5s 7.5s 12.5s 17.5s 1m0s 2m0s]"
		if got := fmt.Sprint(polls); got != want {
			t.Errorf("got polls at %s; want %s", got, want)
		}
	})
}
