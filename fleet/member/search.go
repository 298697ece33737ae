package member

import (
	"cmp"
	"context"
	"maps"
	"math/rand/v2"
	"slices"
	"time"
)

// searchCluster contacts further peers before this node first participates: the spare addresses,
// then the peers that its previous process saved. A node that has found no participant scrapes all
// targets at once, and in a rolling restart the first peers that it tries may all be restarting
// too.
//
// The search ends when a participant is known, and tries each list of peers for about
// joinGracePeriod at most. It returns joinStalled if this node was paused meanwhile, and
// joinSucceeded otherwise.
func (n *Node) searchCluster(ctx context.Context, spare []string) joinResult {
	if !n.needsCluster() {
		return joinSucceeded
	}
	saved := slices.Collect(maps.Values(n.loadPeers()))
	saved = slices.DeleteFunc(saved, func(addr string) bool { return addr == n.cfg.Advertise.String() })
	rand.Shuffle(len(saved), func(i, j int) { saved[i], saved[j] = saved[j], saved[i] })
	if n.joinInBatches(ctx, spare, n.joinPeer) == joinStalled {
		return joinStalled
	}
	if n.joinInBatches(ctx, saved, n.joinSavedPeer) == joinStalled {
		return joinStalled
	}
	return n.resyncStartingPeers(ctx)
}

// resyncDelay is the time that a starting peer gets to find the cluster.
const resyncDelay = 500 * time.Millisecond

// resyncStartingPeers exchanges entries a second time if all known peers are
// starting too, because they may have found the cluster in the meantime.
func (n *Node) resyncStartingPeers(ctx context.Context) joinResult {
	var addrs []string
	for _, e := range n.Entries()[1:] {
		if !e.Down && e.Until.IsZero() {
			addrs = append(addrs, e.Addr)
		}
	}
	if len(addrs) == 0 || !n.needsCluster() || !sleep(ctx, resyncDelay) {
		return joinSucceeded
	}
	return n.joinInBatches(ctx, addrs, n.syncEntries)
}

// joinInBatches calls join for MaxPeers addresses at a time, as searchCluster describes.
func (n *Node) joinInBatches(ctx context.Context, addrs []string, join func(context.Context, string) error) joinResult {
	begin := time.Now()
	for batch := range slices.Chunk(addrs, cmp.Or(n.cfg.MaxPeers, maxSavedPeers)) {
		if !n.needsCluster() || ctx.Err() != nil || time.Since(begin) >= joinGracePeriod {
			break
		}
		if m, _ := joinAny(ctx, batch, join); m == joinStalled {
			return joinStalled
		}
	}
	return joinSucceeded
}

// joinSavedPeer is joinPeer for an address that another program may use by now. It joins the gossip
// only after the peer has responded as a node of this cluster.
func (n *Node) joinSavedPeer(ctx context.Context, addr string) error {
	if err := n.syncEntries(ctx, addr); err != nil {
		return err
	}
	_, err := n.list.Join([]string{addr})
	return err
}

// needsCluster reports whether this node is still starting and has found no participant.
func (n *Node) needsCluster() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return !n.hasSearched && !n.roster.HasParticipants(time.Now().Round(0))
}

// rejoinSavedPeers searches the cluster for a node without addresses of peers,
// which is usually the node that all others join.
func (n *Node) rejoinSavedPeers(ctx context.Context) {
	for n.searchCluster(ctx, nil) == joinStalled && sleep(ctx, joinRetry) {
	}
	if ctx.Err() == nil {
		n.recordResult(joinNoPeers, nil)
	}
}
