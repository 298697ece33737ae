package writer

import (
	"context"
	"time"

	"github.com/divvy-collector/divvy/internal/base/backoff"
)

const (
	relayInterval = 500 * time.Millisecond
	relayBackoff  = 5 * time.Second // after no peer has accepted the records
)

// runRelay relays records through peers whenever the coordinator's plan requires it, until ctx is
// done or the node leaves.
func (e *Endpoint) runRelay(ctx context.Context) {
	for {
		select {
		case <-e.route.relayWanted:
		case <-e.cfg.Cluster.watchLeaving():
			return
		case <-ctx.Done():
			return
		}

		err := e.relayRecords(ctx)
		if err != nil && ctx.Err() == nil {
			e.log.Warn("cannot reach the receiver, and no peer accepts the "+e.cfg.Items+"; they wait on disk", "err", err)
			backoff.Sleep(ctx, relayBackoff)
		}
	}
}

// relayRecords hands all records to peers until relaying is no longer needed or fails.
func (e *Endpoint) relayRecords(ctx context.Context) error {
	if len(e.route.loadSuccessors()) == 0 {
		return nil
	}

	e.route.setRelay(true, "")
	defer e.route.setRelay(false, "")
	h := newHandover(e)
	defer h.resumeQueues()

	via := ""
	for {
		successors := e.route.loadSuccessors()
		if len(successors) == 0 {
			if via != "" {
				e.log.Info("sending "+e.cfg.Items+" to the receiver directly again", "node", via)
			}
			return nil
		}

		if err := h.exportAll(ctx, e.listRunnersOf(mainRole, guestRole), successors); err != nil {
			return err
		}
		if h.successor != via {
			via = h.successor
			e.route.setRelay(true, via)
			e.log.Warn("cannot reach the receiver; sending "+e.cfg.Items+" through a peer that can", "node", via)
		}

		if !backoff.Sleep(ctx, relayInterval) {
			return nil
		}
	}
}
