package operator

import (
	"context"
	"errors"
	"iter"
	"maps"
	"sync"
	"time"

	sd "github.com/prometheus/prometheus/discovery"
	"github.com/prometheus/prometheus/discovery/targetgroup"

	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/base/supervise"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/kube/targets"
	"github.com/divvy-collector/divvy/kube/watch"
)

// The code in sources*.go runs the discoverers that jobs get their targets from.
//
//	discoverer ─► groups ─► Source ─► caller of Changed
//
// Kubernetes objects are discovered by Prometheus' discoverers, on shared watches. Jobs with the
// same discovery settings share one targetSource per namespace. Other discoverers are not shared, because
// they may have their own secrets.
//
// A targetSource is Seen (synced) once all initial objects have been processed, so that its list of
// targets is complete. It does not wait for permanently denied watches.
//
// Invariant: a group that is sent again unchanged is not reported as changed.
//
// Invariant: no goroutine of a sourcePool runs after Close.

// A targetSource is one discoverer and its target groups. It is safe for concurrent use.
type targetSource struct {
	key        string
	discoverer sd.Discoverer
	leases     []*watch.Lease // read by the discoverer; the objects of the first become groups
	stop       context.CancelFunc
	users      int // guarded by mu of the sourcePool
	onChange   func()

	sharing *cell.Cell[owner.SharingStatus] // of shared discovery, which has no leases; nil without it

	mu     sync.Mutex // guards the fields below
	groups map[string]*targetGroup
	dirty  map[string]bool // groups that changed
	synced bool
}

// Key identifies the targetSource. Jobs with the same discovery scope get the same key.
func (s *targetSource) Key() string { return s.key }

// Seen reports whether the initial sync is complete or a watch is permanently denied.
func (s *targetSource) Seen() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.synced || targets.IsDenied(s.leases)
}

// Err returns why the groups may be out of date; nil if they are current.
func (s *targetSource) Err() error {
	if s.isPartial() {
		return s.sharing.Load().Err
	}

	var errs []error
	for _, l := range s.leases {
		errs = append(errs, l.Err())
	}
	return errors.Join(errs...)
}

// Changed returns the names of the groups that have changed since it was called
// last.
func (s *targetSource) Changed() []string {
	s.mu.Lock()
	defer s.mu.Unlock()

	if len(s.dirty) == 0 {
		return nil
	}

	names := make([]string, 0, len(s.dirty))
	for name := range s.dirty {
		names = append(names, name)
	}
	s.dirty = map[string]bool{} // a cleared map would keep the size of the first list
	return names
}

// Group returns a group by its name; nil if it is gone or has no targets.
func (s *targetSource) Group(name string) *targetGroup {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.groups[name]
}

// All returns a copy of the groups by their names.
func (s *targetSource) All() iter.Seq2[string, *targetGroup] {
	s.mu.Lock()
	defer s.mu.Unlock()
	return maps.All(maps.Clone(s.groups))
}

// runDiscoverer runs the discoverer until ctx is done.
func (s *targetSource) runDiscoverer(ctx context.Context) {
	updates := make(chan []*targetgroup.Group)
	wg := supervise.NewGroup(ctx)
	defer wg.Wait()
	wg.Go(func() { s.discoverer.Run(ctx, updates) })

	progress := targets.NewProgress(s.leases)
	hasBatch := false
	tick := time.NewTicker(targets.ProgressInterval)
	defer tick.Stop()

	for {
		select {
		case <-ctx.Done():
			return
		case list, open := <-updates:
			if !open { // some discoverers close the channel when they finish
				updates = nil
				continue
			}
			hasBatch = true
			progress.Record(list)
			s.mergeGroups(list)
		case <-tick.C:
		}

		// Shared discovery always sends a first batch.
		awaitsBatch := s.isPartial() && !hasBatch
		if !awaitsBatch && progress.IsComplete() {
			tick.Stop()
			s.markSynced()
		}
	}
}

// mergeGroups stores a batch from the discoverer and marks the changed groups.
func (s *targetSource) mergeGroups(list []*targetgroup.Group) {
	hasChanged := false
	s.mu.Lock()
	for _, g := range list {
		if g == nil {
			continue
		}

		var next *targetGroup
		if len(g.Targets) > 0 {
			next = newGroup(g)
		}
		if next.equal(s.groups[g.Source]) {
			continue
		}

		hasChanged = true
		s.dirty[g.Source] = true
		if next == nil {
			delete(s.groups, g.Source)
		} else {
			s.groups[g.Source] = next
		}
	}
	s.mu.Unlock()

	if hasChanged {
		s.onChange()
	}
}

// markSynced records that the initial sync is complete.
func (s *targetSource) markSynced() {
	s.mu.Lock()
	wasSynced := s.synced
	s.synced = true
	s.mu.Unlock()

	if !wasSynced {
		s.onChange()
	}
}
