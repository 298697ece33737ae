package targets

import (
	"cmp"
	"context"
	"fmt"
	"sync"

	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/fleet/poll"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// A targetListCache holds the target lists of peers, which are fetched only if they differ from
// this node's.
type targetListCache struct {
	mu    sync.Mutex
	byKey map[listKey][]status.Target
}

// snapshot returns a copy of the cached lists.
func (c *targetListCache) snapshot() map[listKey][]status.Target {
	c.mu.Lock()
	defer c.mu.Unlock()

	lists := map[listKey][]status.Target{}
	for key, list := range c.byKey {
		if list != nil {
			lists[key] = list
		}
	}
	return lists
}

// replace replaces all cached lists.
func (c *targetListCache) replace(lists map[listKey][]status.Target) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.byKey = lists
}

// A listKey identifies a target list. Nodes with equal hashes have equal lists.
type listKey struct{ component, hash string }

// A listRequest is a request for a target list, with its result.
type listRequest struct {
	node string // any node that has the list
	list []status.Target
	err  error
}

// fetchLists adds the target lists to the nodes' responses. A node whose list cannot be fetched
// counts as silent.
func (l *tableLoader) fetchLists(
	ctx context.Context, polled []poll.Response[servedTargets],
) (reports []nodeTargets, silent []fleet.Silent) {
	cached := l.cachedLists()
	fetched := map[listKey]*listRequest{}
	for _, s := range polled {
		for _, d := range s.Value.Digests {
			key := listKey{d.Component, d.Hash}
			if cached[key] == nil && d.Count > 0 && fetched[key] == nil {
				fetched[key] = &listRequest{node: s.Node}
			}
		}
	}
	l.fetchAll(ctx, fetched)

	used := map[listKey][]status.Target{}
	for _, s := range polled {
		a := nodeTargets{node: s.Node, servedTargets: s.Value}
		var failed error
		for _, d := range a.Digests {
			key := listKey{d.Component, d.Hash}
			list := cached[key]
			if f := fetched[key]; f != nil {
				list = f.list
				failed = cmp.Or(failed, f.err)
			}
			used[key] = list
			a.lists = append(a.lists, list)
		}

		if failed != nil {
			silent = append(silent, l.poller.NewSilent(s.Node, fmt.Errorf("list targets: %w", failed)))
			continue
		}
		reports = append(reports, a)
	}

	l.lists.replace(used)
	return reports, silent
}

// fetchAll sends the requests concurrently.
func (l *tableLoader) fetchAll(ctx context.Context, fetched map[listKey]*listRequest) {
	ctx, cancel := context.WithTimeout(ctx, poll.Timeout)
	defer cancel()

	var wg sync.WaitGroup
	for key, f := range fetched {
		wg.Go(func() {
			req := poll.Request{Want: poll.WantList, Component: key.component}
			f.list, f.err = poll.Send[[]status.Target](ctx, l.poller, fleet.Peer{Name: f.node}, req)
		})
	}
	wg.Wait()
}

// cachedLists returns this node's target lists and the cached lists of peers.
func (l *tableLoader) cachedLists() map[listKey][]status.Target {
	cached := l.lists.snapshot()
	inv := l.local.loadInventory()
	for i := range inv.sets {
		s := &inv.sets[i]
		cached[listKey{s.component, formatHash(s.hash)}] = s.targets
	}
	return cached
}

// dropLists frees the cached lists.
func (l *tableLoader) dropLists() { l.lists.replace(nil) }
