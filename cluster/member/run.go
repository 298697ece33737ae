package member

import (
	"context"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/base/backoff"
	"github.com/divvy-collector/divvy/base/syncs"
	"github.com/divvy-collector/divvy/cluster/member/alloystate"
	"github.com/divvy-collector/divvy/cluster/member/roster"
)

// skewWarning is the distance to the peers' median clock above which the node warns. It is a tenth of
// roster.Config.MaxSkew, so a drifting clock is reported long before the node stops serving.
const skewWarning = 100 * time.Millisecond

// Run maintains the membership until ctx is done. Handler must be served meanwhile.
func (n *Node) Run(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()
	defer close(n.liveness.done)

	// The lease dates from Open. The time since then must not count as a pause.
	n.liveness.renew(time.Now(), true, 0)
	wg.Go(func() { n.gossip.renewMetadata(ctx) })
	wg.Go(func() { n.joiner.keepJoining(ctx) })
	wg.Go(func() { n.joiner.healPartitions(ctx) })
	wg.Go(func() { n.client.keepLifelines(ctx) })
	wg.Go(func() { n.warnOfSkew(ctx) })
	wg.Go(func() { n.queue.run(ctx) })
	if n.cfg.ReadSecrets != nil {
		wg.Go(func() { newRotator(n.client).run(ctx) })
	}

	timer := time.NewTimer(untilTick(time.Now(), tickInterval))
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-n.state.updated:
			if n.state.isLarge() && !backoff.Sleep(ctx, batchDelay) {
				return
			}
		case <-timer.C:
			timer.Reset(untilTick(time.Now(), tickInterval))
		}
		n.runTick(ctx, &wg)
	}
}

// untilTick returns the time to the next tick of a period. The ticks follow the wall clock, so a node
// sends and receives all its pulses together: a wake-up costs more than a message. They lie between
// the quarters of a second, on which scrapes start.
func untilTick(now time.Time, period time.Duration) time.Duration {
	return period - time.Duration(now.Add(-tickInterval/2).UnixNano()%int64(period))
}

// runTick advances the roster to the current time and performs its actions.
func (n *Node) runTick(ctx context.Context, wg *sync.WaitGroup) {
	tick := n.state.tickRoster(n.liveness)
	n.stages.logTick(tick)
	n.stages.logQuorum(n.state.view.Load(), tick.at.Round(0))
	for _, d := range tick.deaths {
		n.counters.takeover.Observe(d.Known.Sub(d.Proof).Seconds())
	}

	isMuted := tick.stage == roster.Displaced && tick.rival != ""
	if tick.isFenced && !isMuted {
		// The gossip is blocked until the renewal. It must drop its waiting packets and get the new metadata,
		// or it would refute this node's death with the old window.
		n.gossip.transport.SetGate(true)
		n.gossip.updateMetadata()
	}

	// The lease is renewed only after the View with the withdrawal is published. Otherwise components would
	// resume with the old View, and serve slots that peers have taken over.
	n.liveness.renew(tick.at, tick.mayServe, tick.ignoredPause)
	n.gossip.transport.SetGate(isMuted)

	for _, a := range tick.actions {
		n.performAction(ctx, wg, a)
	}
}

// performAction performs one action. Requests run in goroutines of wg.
func (n *Node) performAction(ctx context.Context, wg *sync.WaitGroup, a roster.Action) {
	switch a.Do {
	case roster.Announce:
		if n.state.needsStatements() { // otherwise all nodes would repeat what each has received directly
			syncs.Notify(n.gossip.renew)
		}
	case roster.Send:
		n.sender.send(ctx, wg, a, func() { n.client.sendEntries(ctx, a) })
	case roster.Sync:
		n.sender.send(ctx, wg, a, func() { _ = n.client.syncEntries(ctx, a.Addr) })
	case roster.Ask:
		wg.Go(func() { n.client.requestProbe(ctx, a) })
	case roster.Participate:
		n.gossip.announceState(alloystate.Participant)
	case roster.Withdraw:
		n.gossip.announceState(alloystate.Viewer)
	case roster.Terminate:
		n.gossip.announceState(alloystate.Terminating)
	case roster.Depart:
		if n.liveness.markDeparted() {
			wg.Go(n.gossip.leaveGossip) // components finish their work meanwhile
		}
	}
}

// warnOfSkew logs when this node's clock starts or stops differing from the median clock.
func (n *Node) warnOfSkew(ctx context.Context) {
	warned := false
	for backoff.Sleep(ctx, 10*time.Second) {
		skew := n.Skew()
		isSkewed := skew.Abs() > skewWarning
		if isSkewed && !warned {
			n.cfg.Log.Warn("this node's clock differs from those of its peers; above 1s the node stops scraping",
				"peers_ahead", skew)
		} else if !isSkewed && warned {
			n.cfg.Log.Info("this node's clock agrees with those of its peers again")
		}
		warned = isSkewed
	}
}
