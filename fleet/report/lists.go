package report

import (
	"context"
	"fmt"
	"sync"

	"github.com/divvy-collector/divvy/telemetry/status"
)

// targetListCache remembers the targets of other nodes, which are asked for where they
// differ from this node's.
type targetListCache struct {
	mu    sync.Mutex
	byKey map[listKey][]status.Target
}

// A listKey identifies a list: nodes with equal hashes have equal ones.
type listKey struct{ component, hash string }

// A listRequest is a list that is asked for.
type listRequest struct {
	node string // one of those that have it
	list []status.Target
	err  error
}

// fetchLists adds the lists of targets to what the nodes said. A node whose
// list cannot be had is silent.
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

// firstError returns the first of two errors that is one.
func firstError(a, b error) error {
	if a != nil {
		return a
	}
	return b
}

// fetchAll asks for lists, all at the same time.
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

// cachedLists returns this node's targets, and those of others that are
// remembered.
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

// newSilent says that a node did not answer.
func (r *Reporter) newSilent(node string, err error) Silent {
	s := Silent{Name: node, Reason: describeRequestError(err)}
	for _, p := range r.listLivePeers() {
		if p.Name == node {
			s.Addr, s.State = p.Addr, p.State
		}
	}
	return s
}
