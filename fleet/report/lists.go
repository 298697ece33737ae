package report

import (
	"context"
	"fmt"
	"sync"

	"github.com/divvy-collector/divvy/telemetry/status"
)

// A targetListCache holds the target lists of peers, which are fetched only if they differ from
// this node's.
type targetListCache struct {
	mu    sync.Mutex
	byKey map[listKey][]status.Target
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
func (r *Reporter) fetchLists(ctx context.Context, polled []nodeResponse[servedTargets]) (reports []nodeTargets, silent []Silent) {
	cached := r.cachedLists()
	fetched := map[listKey]*listRequest{}
	for _, s := range polled {
		for _, d := range s.value.Digests {
			if key := (listKey{d.Component, d.Hash}); cached[key] == nil && d.Count > 0 && fetched[key] == nil {
				fetched[key] = &listRequest{node: s.node}
			}
		}
	}
	r.fetchAll(ctx, fetched)
	used := map[listKey][]status.Target{}
	for _, s := range polled {
		a := nodeTargets{node: s.node, servedTargets: s.value}
		var failed error
		for _, d := range a.Digests {
			key := listKey{d.Component, d.Hash}
			list := cached[key]
			if f := fetched[key]; f != nil {
				list, failed = f.list, firstError(failed, f.err)
			}
			used[key] = list
			a.lists = append(a.lists, list)
		}
		if failed != nil {
			silent = append(silent, r.newSilent(s.node, fmt.Errorf("list targets: %w", failed)))
			continue
		}
		reports = append(reports, a)
	}
	r.lists.mu.Lock()
	defer r.lists.mu.Unlock()
	r.lists.byKey = used
	return reports, silent
}

// firstError returns a unless it is nil, and otherwise b.
func firstError(a, b error) error {
	if a != nil {
		return a
	}
	return b
}

// fetchAll sends the requests concurrently.
func (r *Reporter) fetchAll(ctx context.Context, fetched map[listKey]*listRequest) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	var wg sync.WaitGroup
	for key, f := range fetched {
		wg.Go(func() {
			f.list, f.err = sendRequest[[]status.Target](ctx, r, Peer{Name: f.node}, request{Want: wantList, Component: key.component})
		})
	}
	wg.Wait()
}

// cachedLists returns this node's target lists and the cached lists of peers.
func (r *Reporter) cachedLists() map[listKey][]status.Target {
	cached := map[listKey][]status.Target{}
	r.lists.mu.Lock()
	for key, list := range r.lists.byKey {
		if list != nil {
			cached[key] = list
		}
	}
	r.lists.mu.Unlock()
	inv := r.loadInventory()
	for i := range inv.sets {
		s := &inv.sets[i]
		cached[listKey{s.component, formatHash(s.hash)}] = s.targets
	}
	return cached
}

// newSilent describes a node whose request failed with err.
func (r *Reporter) newSilent(node string, err error) Silent {
	s := Silent{Name: node, Reason: describeRequestError(err)}
	for _, p := range r.listLivePeers() {
		if p.Name == node {
			s.Addr, s.State = p.Addr, p.State
		}
	}
	return s
}
