// Package remote holds the remote.* components, which poll a server and export the
// result for use in the configuration.
package remote

import (
	"context"
	"time"
)

// maxRemoteBytes limits the size of a response body.
const maxRemoteBytes = 64 << 20

// runPeriodically calls f immediately and then at each interval, until ctx is done or changed is
// closed.
func runPeriodically(ctx context.Context, changed <-chan struct{}, every time.Duration, f func()) {
	tick := time.NewTicker(every)
	defer tick.Stop()
	for {
		f()
		select {
		case <-ctx.Done():
			return
		case <-changed:
			return
		case <-tick.C:
		}
	}
}
