package coverage

import (
	"context"
	"encoding/json"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/fleet/poll"
)

// Each node publishes the checksum of its brief, which its pulses carry to its watchers. While no
// checksum changes, a watcher reuses the briefs of its last poll, so a cluster at rest requests none.

// minCachedPeers is the least number of peers whose briefs are reused. The reuse can delay a finding
// by one comparison, and would save little with fewer peers.
const minCachedPeers = 5

// A briefCache has the briefs of one poll, of which the first is this node's.
type briefCache struct {
	briefs    []poll.Response[brief]
	checksums []uint64
}

// computeChecksum returns the checksum of b, which is never 0. Builds whose briefs have different
// fields get different results, and so keep polling each other.
func (b brief) computeChecksum() uint64 {
	encoded, err := json.Marshal(b)
	if err != nil { // a peer has sent a time that JSON cannot represent
		return 1
	}
	return xxhash.Sum64(encoded) | 1
}

// isCurrent reports whether c has the latest brief of each peer, and of no other one.
func (c briefCache) isCurrent(peers []fleet.Peer, lookUp func(node string) uint64) bool {
	if len(c.briefs) != len(peers)+1 {
		return false
	}

	for i := range peers {
		name := peers[i].Name
		if c.briefs[i+1].Node != name || c.checksums[i+1] != lookUp(name) {
			return false
		}
	}
	return true
}

// pollWatched returns the briefs of this node and of the watched peers.
func (e *briefExchange) pollWatched(ctx context.Context, peers []fleet.Peer) poll.Result[brief] {
	c := e.cache
	if c.isCurrent(peers, e.cfg.LookUpChecksum) && c.checksums[0] == e.buildBrief().computeChecksum() {
		return poll.Result[brief]{Responses: slices.Clone(c.briefs)}
	}

	briefs := poll.Peers(ctx, e.poller, peers, poll.Request{Want: poll.WantBrief}, e.buildBrief)

	var next briefCache
	if e.cfg.LookUpChecksum != nil && len(peers) >= minCachedPeers {
		next.briefs = slices.Clone(briefs.Responses)
		for _, s := range briefs.Responses {
			next.checksums = append(next.checksums, s.Value.computeChecksum())
		}
	}
	e.cache = next
	return briefs
}

// publishOverview makes o part of this node's brief, whose other fields come from own.
func (e *briefExchange) publishOverview(own brief, o overview) {
	e.overview.Set(o)

	own.Overview = o
	if e.cfg.PublishChecksum != nil {
		e.cfg.PublishChecksum(own.computeChecksum())
	}
}

// rulesOutOutages reports whether the briefs of peers replace a poll of their failing targets.
func rulesOutOutages(peers []poll.Response[brief]) bool {
	mayHaveOutages := func(s poll.Response[brief]) bool { return s.Value.HasOutages }
	return len(peers) >= minCachedPeers && !slices.ContainsFunc(peers, mayHaveOutages)
}
