package member

import (
	"cmp"
	"context"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/base/backoff"
)

// searchCluster contacts further peers before this node first participates: the spare addresses,
// then the peers that its previous process saved. A node that has found no participant scrapes all
// targets at once, and in a rolling restart the first peers that it tries may all be restarting
// too.
//
// The search ends when a participant is known, and tries each list of peers for about
// joinGracePeriod at most. It returns joinStalled if this node was paused meanwhile, and
// joinSucceeded otherwise.
func (j *joiner) searchCluster(ctx context.Context, spare []string) joinResult {
	if !j.state.needsCluster() {
		return joinSucceeded
	}

	saved := slices.Collect(maps.Values(j.file.loadPeers()))
	saved = slices.DeleteFunc(saved, func(addr string) bool { return addr == j.cfg.Advertise.String() })
	rand.Shuffle(len(saved), func(i, j int) { saved[i], saved[j] = saved[j], saved[i] })

	if j.joinInBatches(ctx, spare, j.joinPeer) == joinStalled {
		return joinStalled
	}
	if j.joinInBatches(ctx, saved, j.joinSavedPeer) == joinStalled {
		return joinStalled
	}
	return j.resyncStartingPeers(ctx)
}

// resyncDelay is the time that a starting peer gets to find the cluster. It spans two of that peer's attempts:
// see joinRetry.
const resyncDelay = 500 * time.Millisecond

// resyncStartingPeers exchanges entries a second time if all known peers are
// starting too, because they may have found the cluster in the meantime.
func (j *joiner) resyncStartingPeers(ctx context.Context) joinResult {
	var addrs []string
	for _, e := range j.state.listEntries()[1:] {
		if !e.Down && e.Until.IsZero() {
			addrs = append(addrs, e.Addr)
		}
	}

	if len(addrs) == 0 || !j.state.needsCluster() {
		return joinSucceeded
	}

	if !backoff.Sleep(ctx, resyncDelay) {
		return joinSucceeded
	}
	return j.joinInBatches(ctx, addrs, j.client.syncEntries)
}

// joinInBatches calls join for MaxPeers addresses at a time, as searchCluster describes.
func (j *joiner) joinInBatches(
	ctx context.Context, addrs []string, join func(context.Context, string) error,
) joinResult {
	begin := time.Now()
	for batch := range slices.Chunk(addrs, cmp.Or(j.cfg.MaxPeers, maxSavedPeers)) {
		if !j.state.needsCluster() || ctx.Err() != nil || time.Since(begin) >= joinGracePeriod {
			break
		}

		result, _ := joinAny(ctx, batch, join)
		if result == joinStalled {
			return joinStalled
		}
	}
	return joinSucceeded
}

// joinSavedPeer is joinPeer for an address that another program may use by now. It joins the gossip
// only after the peer has responded as a node of this cluster.
func (j *joiner) joinSavedPeer(ctx context.Context, addr string) error {
	if err := j.client.syncEntries(ctx, addr); err != nil {
		return err
	}
	_, err := j.joinGossip([]string{addr})
	return err
}

// rejoinSavedPeers searches the cluster for a node without addresses of peers,
// which is usually the node that all others join.
func (j *joiner) rejoinSavedPeers(ctx context.Context) {
	for j.searchCluster(ctx, nil) == joinStalled {
		if !backoff.Sleep(ctx, joinRetry) {
			break
		}
	}

	if ctx.Err() == nil {
		j.recordResult(joinNoPeers, nil)
	}
}
