// Package remote holds the remote.* components, which poll a server and export the
// result for use in the configuration.
package remote

import (
	"context"
	"time"

	"github.com/divvy-collector/divvy/base/backoff"
)

// maxRemoteBytes limits the size of a response body.
const maxRemoteBytes = 64 << 20

// Dependent components wait for the first result, so it is retried sooner than the poll interval.
const (
	minFirstRetry = 500 * time.Millisecond
	maxFirstRetry = 5 * time.Second
)

// runPeriodically calls poll immediately and then at each interval, until ctx is done or changed is
// closed. Until its first success, poll is also retried with a short backoff.
func runPeriodically(ctx context.Context, changed <-chan struct{}, every time.Duration, poll func() error) {
	tick := time.NewTicker(every)
	defer tick.Stop()

	hasSucceeded := false
	delays := backoff.Backoff{Min: minFirstRetry, Max: maxFirstRetry}
	for {
		if poll() == nil {
			hasSucceeded = true
		}

		var retry <-chan time.Time
		if !hasSucceeded {
			retry = time.After(delays.Next())
		}

		select {
		case <-ctx.Done():
			return
		case <-changed:
			return
		case <-tick.C:
		case <-retry:
		}
	}
}
