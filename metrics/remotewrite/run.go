package remotewrite

import (
	"context"
	"time"

	"github.com/divvy-collector/divvy/base/supervise"
	"github.com/divvy-collector/divvy/deliver"
	"github.com/divvy-collector/divvy/metrics/remotewrite/wire"
)

// run commits samples, adapts the number of lanes and sends metadata until ctx is done.
func (e *endpoint) run(ctx context.Context) {
	committer := supervise.NewGroup(ctx)
	defer committer.Wait()
	committer.Go(func() { e.runCommitLoop(ctx.Done()) })

	laneTicker := time.NewTicker(deliver.LookEvery)
	defer laneTicker.Stop()
	metadata := time.NewTimer(e.config.Load().Metadata.Interval)
	defer metadata.Stop()
	expiry := time.Tick(time.Minute)

	var backlog int64
	for {
		select {
		case <-ctx.Done():
			return
		case <-laneTicker.C:
			backlog = e.adaptLanes(backlog)
		case now := <-expiry:
			e.expireTenants(now)
			e.births.Expire(now)
		case <-metadata.C:
			c := e.config.Load()
			if c.Metadata.Send && e.recordKind() == wire.KindWrite1 {
				for tenant, list := range e.listMetadata() {
					e.addMetadata(tenant, list)
				}
			}
			metadata.Reset(c.Metadata.Interval)
		}
	}
}

// stop makes the endpoint reject further samples.
func (e *endpoint) stop() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.stopped = true
}

// adaptLanes chooses the number of lanes. before is the backlog that the last call has returned.
func (e *endpoint) adaptLanes(before int64) (backlog int64) {
	q := e.config.Load().Queue
	desired, backlog := e.Main().Lanes(e.laneCount(), q.MinLanes, q.MaxLanes, before)

	e.metrics.desired.Set(float64(desired))
	e.setLanes(desired)
	return backlog
}
