package node

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/divvy-collector/divvy/base/backoff"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// intervalCache caches the shortest interval of the shared targets, so that a writer can read it
// without the locks of the components that call it.
type intervalCache struct{ shortest atomic.Int64 }

func (i *intervalCache) loadMin() time.Duration { return time.Duration(i.shortest.Load()) }

// run updates the cache until ctx is done.
func (i *intervalCache) run(ctx context.Context, listTargetSummaries func() []status.TargetSummary) {
	for backoff.Sleep(ctx, 5*time.Second) {
		var shortest time.Duration
		for _, c := range listTargetSummaries() {
			isShorter := shortest == 0 || c.Interval < shortest
			if c.Clustered && c.Interval > 0 && isShorter {
				shortest = c.Interval
			}
		}
		i.shortest.Store(int64(shortest))
	}
}
