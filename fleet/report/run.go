package report

import (
	"context"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/base/backoff"
)

// Run periodically checks whether each target has one owner and whether all nodes run the same
// configuration, and records cluster events. It returns when ctx is done.
func (r *Reporter) Run(ctx context.Context) {
	var wg sync.WaitGroup
	wg.Go(func() { r.runRefreshLoop(ctx) })
	wg.Go(func() { r.outageExchange.shareOutages(ctx, r.scanFaults) })
	wg.Go(func() { r.outageExchange.announceRecoveries(ctx, r.scanTargets) })
	wg.Go(func() { r.logs.followPeerLogs(ctx) })
	wg.Go(func() { r.followNeighbour(ctx) })
	wg.Go(func() { r.runChecks(ctx) })
	defer wg.Wait()

	// A check waits for silent nodes, so their deaths are recorded apart from it.
	r.observer.Run(ctx, func() <-chan struct{} {
		_, checked := r.lastCheck.Get()
		return checked
	})
}

func (r *Reporter) runChecks(ctx context.Context) {
	check := newChecker(&r.cfg, r.poller, r.local, r.briefs)
	for ctx.Err() == nil {
		result, delay := check.checkFleet(ctx)
		r.lastCheck.Set(result)
		backoff.Sleep(ctx, delay)
	}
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

// scanTargets frees the unused lists of targets, and updates this node's outages.
func (r *Reporter) scanTargets() {
	r.dropInventories(r.cfg.Now())
	r.local.loadSummary()
}

// scanFaults is like scanTargets, and also records the problems that nobody has asked for.
func (r *Reporter) scanFaults() {
	r.scanTargets()
	r.describeSelf()
}

// dropInventories frees the complete lists of targets that have not been used recently.
func (r *Reporter) dropInventories(now time.Time) {
	r.table.expire(now)
	isInventoryDropped := r.local.expire(now)
	if isInventoryDropped {
		r.table.dropLists()
	}
}
