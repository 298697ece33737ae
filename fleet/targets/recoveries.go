package targets

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/fleet/poll"
)

// Peers keep copies of a node's outages, and count them when they take over its targets. A node can
// die before the next poll, so it tells them at once when an outage ends.

const (
	// recoveryScanFactor is the pause between scans while targets are down, as a multiple of the
	// duration of a scan.
	recoveryScanFactor = 200

	// maxRecoveriesPerRequest limits the size of a request.
	maxRecoveriesPerRequest = 1000
)

// endOutages removes the outages that precede the recoveries, and remembers the recoveries, because
// older copies of these outages may still arrive.
func (o *outageTracker) endOutages(list []poll.Recovery) {
	o.mu.Lock()
	defer o.mu.Unlock()

	if o.recoveredAt == nil {
		o.recoveredAt = map[rowKey]time.Time{}
	}
	for _, r := range list {
		key := rowKey{component: r.Component, key: r.Key}
		if r.At.After(o.recoveredAt[key]) {
			o.recoveredAt[key] = r.At
		}
		if r.At.After(o.known[key].At) {
			delete(o.known, key)
		}
	}
}

// hasEnded reports whether a successful scrape is known to follow the outage.
func (o *outageTracker) hasEnded(out outage) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.recoveredAt[rowKey{component: out.Component, key: out.Key}].After(out.At)
}

// recordRecoveries ends the outages whose recovery this node has observed, and queues the
// recoveries for its peers. It forgets old recoveries.
func (o *outageTracker) recordRecoveries(list []poll.Recovery, now time.Time) {
	o.endOutages(list)

	o.mu.Lock()
	defer o.mu.Unlock()

	room := maxOutages - len(o.unannounced)
	o.unannounced = append(o.unannounced, list[:min(len(list), room)]...)
	maps.DeleteFunc(o.recoveredAt, func(_ rowKey, at time.Time) bool { return now.Sub(at) > outageRetention })
}

// takeUnannounced removes and returns the recoveries that are queued for peers.
func (o *outageTracker) takeUnannounced() []poll.Recovery {
	o.mu.Lock()
	defer o.mu.Unlock()

	list := o.unannounced
	o.unannounced = nil
	return list
}

// outageReaders records which peers poll this node's outages. It is safe for concurrent use.
type outageReaders struct {
	mu       sync.Mutex
	polledAt map[string]time.Time // by name
}

// add records a poll, and forgets the peers that no longer poll.
func (r *outageReaders) add(name string, now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()

	if r.polledAt == nil {
		r.polledAt = map[string]time.Time{}
	}
	r.polledAt[name] = now
	maps.DeleteFunc(r.polledAt, func(_ string, at time.Time) bool { return now.Sub(at) > outageRetention })
}

// filter removes the peers that do not poll.
func (r *outageReaders) filter(peers []fleet.Peer) []fleet.Peer {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.DeleteFunc(peers, func(p fleet.Peer) bool { return r.polledAt[p.Name].IsZero() })
}

// announceRecoveries sends recoveries to the peers that poll this node's outages, until ctx is done.
// While it lists outages, it calls scanTargets often to notice their end.
func (e *outageExchange) announceRecoveries(ctx context.Context, scanTargets func()) {
	pause := poll.CacheTTL
	var due <-chan time.Time

	for {
		select {
		case <-ctx.Done():
			return
		case <-e.outages.updated:
		case <-due:
			start := time.Now()
			scanTargets()
			pause = max(poll.CacheTTL, recoveryScanFactor*time.Since(start))
		}

		for batch := range slices.Chunk(e.outages.takeUnannounced(), maxRecoveriesPerRequest) {
			peers := e.readers.filter(e.cfg.ListLivePeers())
			req := poll.Request{Want: poll.WantRecovered, Recoveries: batch}
			poll.Peers(ctx, e.poller, peers, req, func() struct{} { return struct{}{} })
		}

		due = nil
		if !e.outages.isEmpty() {
			due = time.After(pause)
		}
	}
}
