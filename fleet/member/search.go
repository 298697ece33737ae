package member

import (
	"cmp"
	"context"
	"maps"
	"math/rand/v2"
	"slices"
	"time"
)

// searchCluster contacts further peers before this node first takes part: the
// spare addresses, then the peers that its previous process remembered. A node
// that knows no participant scrapes all targets at once, and in a rolling restart
// the first peers that it tries may all be restarting too.
//
// The search ends when a participant is known, and tries each list of peers
// for about meetPatience at most. It returns away if this node was stopped
// meanwhile, and met otherwise.
func (n *Node) searchCluster(ctx context.Context, spare []string) meeting {
	if !n.needsCluster() {
		return met
	}
	remembered := slices.Collect(maps.Values(n.recall()))
	remembered = slices.DeleteFunc(remembered, func(addr string) bool { return addr == n.cfg.Advertise.String() })
	rand.Shuffle(len(remembered), func(i, j int) { remembered[i], remembered[j] = remembered[j], remembered[i] })
	if n.meetInBatches(ctx, spare, n.meet) == away {
		return away
	}
	if n.meetInBatches(ctx, remembered, n.meetRemembered) == away {
		return away
	}
	return n.resyncStartingPeers(ctx)
}

// resyncDelay is the time that a starting peer gets to find the cluster.
const resyncDelay = 500 * time.Millisecond

// resyncStartingPeers exchanges entries a second time if all known peers are
// starting too, because they may have found the cluster in the meantime.
func (n *Node) resyncStartingPeers(ctx context.Context) meeting {
	var addrs []string
	for _, e := range n.Entries()[1:] {
		if !e.Down && e.Until.IsZero() {
			addrs = append(addrs, e.Addr)
		}
	}
	if len(addrs) == 0 || !n.needsCluster() || !sleep(ctx, resyncDelay) {
		return met
	}
	return n.meetInBatches(ctx, addrs, n.sync)
}

// meetInBatches calls meet for MaxPeers addresses at a time, as searchCluster describes.
func (n *Node) meetInBatches(ctx context.Context, addrs []string, meet func(context.Context, string) error) meeting {
	begin := time.Now()
	for batch := range slices.Chunk(addrs, cmp.Or(n.cfg.MaxPeers, rememberedMax)) {
		if !n.needsCluster() || ctx.Err() != nil || time.Since(begin) >= meetPatience {
			break
		}
		if m, _ := meetAny(ctx, batch, meet); m == away {
			return away
		}
	}
	return met
}

// meetRemembered is meet for an address that another program may use by now. It
// joins the gossip only after the peer has responded as a node of this cluster.
func (n *Node) meetRemembered(ctx context.Context, addr string) error {
	if err := n.sync(ctx, addr); err != nil {
		return err
	}
	_, err := n.list.Join([]string{addr})
	return err
}

// needsCluster reports whether this node is still starting and knows no participant.
func (n *Node) needsCluster() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return !n.sought && !n.roster.HasParticipants(time.Now().Round(0))
}

// rejoinRemembered searches the cluster for a node without addresses of peers,
// which is usually the node that all others join.
func (n *Node) rejoinRemembered(ctx context.Context) {
	for n.searchCluster(ctx, nil) == away && sleep(ctx, meetRetry) {
	}
	if ctx.Err() == nil {
		n.found(nobody, nil)
	}
}
