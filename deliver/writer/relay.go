package writer

import (
	"context"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/base/backoff"
	"github.com/divvy-collector/divvy/deliver/order"
)

const (
	// Each round costs the peer a sync, and the interval adds to the delay of the relayed records.
	relayInterval = 500 * time.Millisecond

	// yieldTime is how long new records follow a backlog. Each attempt to send directly delays the peers again.
	yieldTime = 8 * time.Second

	// A failed round tries the peers and logs a warning, so it is repeated less often.
	relayBackoff = 5 * time.Second // after no peer has accepted the records
)

// runRelay relays records through peers whenever the coordinator's plan requires it, until ctx is
// done or the node leaves.
func (qs *queueSet) runRelay(ctx context.Context) {
	for {
		select {
		case <-qs.route.relayWanted:
		case <-qs.cfg.Cluster.watchLeaving():
			return
		case <-ctx.Done():
			return
		}

		err := qs.relayRecords(ctx)
		if err != nil && ctx.Err() == nil {
			qs.log.Warn("cannot reach the receiver, and no peer accepts the "+qs.cfg.Items+"; they wait on disk", "err", err)
			backoff.Sleep(ctx, relayBackoff)
		}
	}
}

// addYielding adds the queues that hold back peers to queues, and returns the peers to hand them to.
func (qs *queueSet) addYielding(queues []*queueRunner, helpers []string) ([]*queueRunner, []string) {
	for _, r := range qs.listRunnersOf(mainRole, tenantRole) {
		if peers := r.coordinator.listHelpers(); len(peers) > 0 && !slices.Contains(queues, r) {
			r.progress.latest.Store(&order.Response{Start: time.Now(), IsFailure: true}) // a hanging request has none
			helpers = peers
			queues = append(queues, r.coordinator.listQueues()...)
		}
	}
	return queues, helpers
}

// yieldBacklogs hands the queues that hold back peers to one of these, for a while.
func (qs *queueSet) yieldBacklogs(ctx context.Context) error {
	queues, helpers := qs.addYielding(nil, nil)
	if len(queues) == 0 {
		return nil
	}

	h := newHandover(qs)
	defer h.resumeQueues()
	for start := time.Now(); time.Since(start) < yieldTime && ctx.Err() == nil; {
		if slices.Contains(queues, qs.main) { // the queues of tenants have older records of its series
			queues = qs.listRunnersOf(mainRole, guestRole, tenantRole)
		}

		if err := h.exportAll(ctx, slices.Clone(queues), helpers); err != nil || h.items == 0 {
			return err
		}
		backoff.Sleep(ctx, relayInterval)

		// The tenants of a node that is denied fail one after the other.
		queues, helpers = qs.addYielding(queues, helpers)
	}

	qs.log.Warn("requests fail or are slow; handed "+qs.cfg.Items+" to a peer that waits for them", "node", h.successor)
	backoff.Sleep(ctx, order.YieldPause)
	return nil
}

// relayRecords hands all records to peers until relaying is no longer needed or fails.
func (qs *queueSet) relayRecords(ctx context.Context) error {
	if len(qs.route.loadSuccessors()) == 0 {
		return qs.yieldBacklogs(ctx)
	}

	qs.route.setRelay(true, "")
	defer qs.route.setRelay(false, "")
	h := newHandover(qs)
	defer h.resumeQueues()

	via := ""
	for {
		successors := qs.route.loadSuccessors()
		if len(successors) == 0 {
			if via != "" {
				qs.log.Info("sending "+qs.cfg.Items+" to the receiver directly again", "node", via)
			}
			return nil
		}

		if err := h.exportOrCorrect(ctx, qs.listRunnersOf(mainRole, guestRole, tenantRole), successors); err != nil {
			return err
		}
		if h.successor != via {
			via = h.successor
			qs.route.setRelay(true, via)
			qs.log.Warn("cannot reach the receiver; sending "+qs.cfg.Items+" through a peer that can", "node", via)
		}

		if !backoff.Sleep(ctx, relayInterval) {
			return nil
		}
	}
}
