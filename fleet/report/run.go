package report

import (
	"context"
	"sync"
)

// Run periodically checks whether each target has one owner and whether all nodes run the same
// configuration, and records cluster events. It returns when ctx is done.
func (r *Reporter) Run(ctx context.Context) {
	var wg sync.WaitGroup
	wg.Go(func() { r.runRefreshLoop(ctx) })
	wg.Go(func() {
		// Each scan also records the problems that nobody has asked for.
		r.Finder.Run(ctx, r.monitor.ArePeersUp, func() { r.describeSelf() })
	})
	wg.Go(func() { r.logs.followPeerLogs(ctx) })
	wg.Go(func() { r.Meter.Run(ctx) })
	wg.Go(func() { r.monitor.Run(ctx) })
	defer wg.Wait()

	// A check waits for silent nodes, so their deaths are recorded apart from it.
	r.Observer.Run(ctx, r.monitor.NextCheck)
}

// runRefreshLoop polls the nodes whenever Problems has returned a stale result, until ctx is done.
func (r *Reporter) runRefreshLoop(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-r.refresh:
			r.Fleet(ctx)
		}
	}
}
