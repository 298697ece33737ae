package member

import (
	"context"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/fleet/member/ckit"
	"github.com/divvy-collector/divvy/fleet/member/roster"
)

// skewWarning is the distance to the peers' median clock above which the node warns.
const skewWarning = 100 * time.Millisecond

// Run maintains the membership until ctx is done. Handler must be served meanwhile.
func (n *Node) Run(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()
	defer close(n.done)
	n.lease.Renew(time.Now())
	wg.Go(func() { n.renewMetadata(ctx) })
	wg.Go(func() { n.keepJoining(ctx) })
	wg.Go(func() { n.healPartitions(ctx) })
	wg.Go(func() { n.keepLifelines(ctx) })
	wg.Go(func() { n.warnOfSkew(ctx) })
	wg.Go(func() { n.sendMessages(ctx) })
	timer := time.NewTimer(untilTick(time.Now(), tickInterval))
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-n.kick:
			if n.isLarge() && !sleep(ctx, batchDelay) {
				return
			}
		case <-timer.C:
			timer.Reset(untilTick(time.Now(), tickInterval))
		}
		n.runTick(ctx, &wg)
	}
}

// isLarge reports whether the cluster has more than 16 nodes.
func (n *Node) isLarge() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.roster.IsLarge()
}

// untilTick returns the time to the next tick of a period. The ticks follow the wall clock, so a node
// sends and receives all its pulses together: a wake-up costs more than a message. They lie between
// the quarters of a second, on which scrapes start.
func untilTick(now time.Time, period time.Duration) time.Duration {
	return period - time.Duration(now.Add(-tickInterval/2).UnixNano()%int64(period))
}

// runTick advances the roster to the current time and performs its actions.
func (n *Node) runTick(ctx context.Context, wg *sync.WaitGroup) {
	begin := time.Now() // the next tick detects a pause during this one
	wasPaused := n.lease.Lapsed(begin)
	if wasPaused {
		n.transport.SetGate(true)
	}
	n.mu.Lock()
	now := time.Now().Round(0)
	if wasPaused {
		n.log.Warn("this node did not run for a while, or its clock jumped; it leaves the cluster and joins again")
		n.roster.Fence(now, n.lease.Served())
	}
	n.roster.Tick(now)
	actions, deaths := n.roster.Take(), n.roster.Deaths()
	n.publishLocked(now)
	was, is, rival := n.stage, n.roster.Stage(), n.roster.Rival()
	n.stage = is
	ends, moved := n.roster.Self().Until, !n.ends.IsZero()
	if is != roster.Leaving || ends.Equal(n.ends) {
		ends = time.Time{} // there is nothing to tell
	} else {
		n.ends = ends
	}
	n.mu.Unlock()
	n.logChanges(was, is, rival, deaths)
	switch {
	case ends.IsZero():
	case moved:
		n.log.Info("leaving is postponed: a peer has not acknowledged it in time", "until", ends)
	default:
		n.log.Info("this node continues to scrape until its peers take over its targets", "until", ends)
	}
	isMuted := is == roster.Displaced && rival != ""
	if wasPaused && !isMuted {
		// The gossip needs the new metadata before the gate opens. Otherwise it would refute this
		// node's death with the old window.
		_ = n.list.UpdateNode(time.Millisecond)
	}
	n.lease.Renew(begin)
	n.transport.SetGate(isMuted)
	for _, a := range actions {
		n.performAction(ctx, wg, a)
	}
}

// logChanges logs what has become of this node and of others.
func (n *Node) logChanges(was, is roster.Stage, rival string, deaths []roster.Death) {
	switch {
	case was == is:
	case is == roster.Displaced:
		n.log.Error("another node has this node's name; this one serves nothing until that one is gone: give each its own with --cluster.node-name",
			"name", n.cfg.Name, "other", rival)
	default:
		n.log.Info("cluster stage", "stage", is, "before", was)
	}
	for _, d := range deaths {
		took := d.Known.Sub(d.Proof)
		n.meters.takeover.Observe(took.Seconds())
		n.log.Warn("a node is dead; the others scrape its targets", "node", d.Name, "after", took)
	}
}

// performAction performs one action. Requests run in goroutines of wg.
func (n *Node) performAction(ctx context.Context, wg *sync.WaitGroup, a roster.Action) {
	switch a.Do {
	case roster.Announce:
		signal(n.renew)
	case roster.Send:
		n.sender.send(ctx, wg, a, func() { n.sendEntries(ctx, a) })
	case roster.Sync:
		n.sender.send(ctx, wg, a, func() { _ = n.syncEntries(ctx, a.Addr) })
	case roster.Ask:
		wg.Go(func() { n.requestProbe(ctx, a) })
	case roster.Participate:
		n.announceState(ckit.Participant)
	case roster.Withdraw:
		n.announceState(ckit.Viewer)
	case roster.Terminate:
		n.announceState(ckit.Terminating)
	case roster.Depart:
		n.markDeparted(wg)
	}
}

// markDeparted records that the last slot was served. The node leaves the gossip while its
// components finish their work.
func (n *Node) markDeparted(wg *sync.WaitGroup) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if !n.left {
		n.left = true
		close(n.departed)
		wg.Go(func() { n.leaveGossip() })
	}
}

// hasPeers reports whether any other node is alive.
func (n *Node) hasPeers() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return len(n.roster.Living(time.Now().Round(0))) > 0 || n.hasForeignLocked()
}

// leaveGossip announces in the gossip that this node leaves. If there are peers, it waits up to
// leaveTimeout for the announcement to be sent. It runs once; a second call waits for the first.
func (n *Node) leaveGossip() {
	n.leaving.Do(func() {
		n.mu.Lock()
		isMuted := n.roster.Stage() == roster.Displaced // leaving would remove the owner of the name
		n.mu.Unlock()
		alone := !n.hasPeers()
		timeout := leaveTimeout
		if alone {
			timeout = time.Millisecond
		}
		if isMuted {
			return
		}
		if err := n.list.Leave(timeout); err != nil && !alone {
			n.log.Debug("timed out leaving the gossip", "err", err)
		}
	})
}

func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// announceState broadcasts a new ckit state of this node.
func (n *Node) announceState(to ckit.State) {
	n.mu.Lock()
	var st ckit.Statement
	var err error
	if to == ckit.Viewer {
		st = n.states.Restart()
	} else {
		st, err = n.states.Change(to)
	}
	n.mu.Unlock()
	if err != nil {
		n.log.Debug("state not announced", "err", err)
		return
	}
	n.broadcast(st)
}

func (n *Node) sendEntries(ctx context.Context, a roster.Action) {
	reply, err := n.roundTrip(ctx, a.Addr, roster.Letter{Kind: roster.Send, Entries: a.Entries})
	if err != nil {
		return // the roster retries
	}
	n.update(func(now time.Time) {
		for _, e := range a.Entries {
			if e.Instance == n.self {
				n.roster.Acked(now, reply.Sender, reply.Instance, e.Seq)
			}
		}
	})
}

// syncEntries exchanges all entries with a peer.
func (n *Node) syncEntries(ctx context.Context, addr string) error {
	_, err := n.roundTrip(ctx, addr, roster.Letter{Kind: roster.Sync, Entries: n.Entries()})
	return err
}

func (n *Node) requestProbe(ctx context.Context, a roster.Action) {
	reply, err := n.roundTrip(ctx, a.Addr, roster.Letter{Kind: roster.Ask, Suspect: a.Suspect, SuspectInstance: a.Instance})
	if err != nil {
		return // the roster retries, also with other witnesses
	}
	n.update(func(now time.Time) { n.roster.Answered(now, a.Suspect, a.Instance, reply.Reachable) })
}

// warnOfSkew logs when this node's clock begins and ceases to differ from those of its peers.
func (n *Node) warnOfSkew(ctx context.Context) {
	for warned := false; sleep(ctx, 10*time.Second); {
		n.mu.Lock()
		skew := n.roster.Skew(time.Now().Round(0))
		n.mu.Unlock()
		isSkewed := skew.Abs() > skewWarning
		if isSkewed && !warned {
			n.log.Warn("this node's clock differs from those of its peers; above 1s the node stops scraping", "peers_ahead", skew)
		} else if !isSkewed && warned {
			n.log.Info("this node's clock agrees with those of its peers again")
		}
		warned = isSkewed
	}
}
