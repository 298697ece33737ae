package report

import (
	"context"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/base/backoff"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// Each node of a rollout causes several events, and each update of the timeline examines all nodes
// and targets. A large cluster therefore has one update for the events of batchInterval, which is
// well below takeoverTime.
const (
	maxUnbatchedMembers = maxSmallPeers + 1
	batchInterval       = 250 * time.Millisecond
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
	var takeovers takeoverTracker
	for ctx.Err() == nil {
		view, changed := r.cfg.View.Get()
		_, checked := r.lastCheck.Get()
		nextChange := r.updateTimeline(view)
		r.reviewTakeovers(&takeovers)
		r.sampleLosses()

		if len(view.Members()) > maxUnbatchedMembers && !backoff.Sleep(ctx, batchInterval) {
			return
		}

		// An announced change takes effect without a new View, so it needs a timer.
		var effective <-chan time.Time
		if !nextChange.IsZero() {
			effective = time.After(nextChange.Sub(r.cfg.Now()) + time.Millisecond)
		}
		select {
		case <-ctx.Done():
		case <-changed:
		case <-checked:
		case <-effective:
		}
	}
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

// observeQueues records the losses, delays and stranded backlogs of this node's endpoints.
func (r *Reporter) observeQueues(queues []status.Endpoint, now time.Time) {
	r.losses.observeQueues(queues, now)
	r.delays.observeQueues(queues, now)
	r.stranded.observeQueues(queues, now)
}

// sampleLosses observes this node's endpoints, and records skipped scrapes if a sample is due.
func (r *Reporter) sampleLosses() {
	if r.cfg.Queues != nil {
		r.observeQueues(r.cfg.Queues(), r.cfg.Now())
	}
	if r.cfg.Describe == nil {
		return
	}

	n, since := r.losses.sampleCounters(r.cfg.Now(), r.cfg.Describe)
	if n > 0 {
		r.recordSkippedScrapes(n, since)
	}
}

// updateTimeline records new cluster events. It returns the effective time of the next announced
// change, or zero if there is none.
func (r *Reporter) updateTimeline(view owner.View) (nextChange time.Time) {
	peers := r.poller.listPeers()
	now := r.cfg.Now()
	r.timeline.update(r.cfg.Self, peers, view, now, func() []owner.Locator { return r.local.locateShared(view, now) })

	isEarlier := func(t time.Time) bool { return nextChange.IsZero() || t.Before(nextChange) }
	for i := range peers {
		for _, t := range []time.Time{peers[i].From, peers[i].Until} {
			if t.After(now) && isEarlier(t) {
				nextChange = t
			}
		}
	}
	if next := view.EffectiveTimes(now, now.Add(time.Minute)); len(next) > 0 && isEarlier(next[0]) {
		nextChange = next[0]
	}
	return nextChange
}
