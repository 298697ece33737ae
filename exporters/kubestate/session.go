package kubestate

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/base/backoff"
	"github.com/divvy-collector/divvy/base/supervise"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/kube/watch"
)

// syncInterval is well below the lead of a cluster change, so that a new owner has time to list.
const syncInterval = time.Second

// A session runs the watches for one version of the settings.
type session struct {
	cfg      Config
	settings Settings
	watches  *watch.Set

	// Set by run before there are shards:
	resources  map[string]*resource
	supervisor *supervise.Supervisor
	namespaces *mirror // nil: the shards do not depend on the existing namespaces

	published []Shard // only run uses it

	mu       sync.Mutex
	locators map[Shard]owner.Locator // of all shards; nil before they are known, and after the session
	watched  map[Shard]*watchedShard
}

// run keeps the shards, the watches and the status up to date until ctx is done.
func (s *session) run(ctx context.Context) {
	s.resources = buildResources(s.settings)
	s.supervisor = supervise.FromContext(ctx)
	s.watches.Attach(ctx)
	defer s.close()

	if s.resources["pods"] != nil && len(s.settings.Namespaces) == 0 {
		m := &mirror{encode: func(any) []byte { return nil }}
		m.watch, m.stop = s.watches.Reflect(watch.Key{Resource: "namespaces", MetadataOnly: true}, m, nil)
		s.namespaces = m
	}

	// The first rounds follow each other quickly, because scrapes wait for them after a reload.
	delay := backoff.Backoff{Min: listPollInterval, Max: syncInterval}
	for ctx.Err() == nil {
		hasShards := s.syncShards()
		hasView := s.syncWatches(time.Now())

		status := s.checkWatches()
		status.IsPrimed = status.IsPrimed && hasShards && hasView
		s.cfg.Report(status)

		backoff.Sleep(ctx, delay.Next())
	}
}

func (s *session) close() {
	s.mu.Lock()
	s.locators = nil
	s.watched = nil
	s.mu.Unlock()

	s.watches.Close()
}

// listPodNamespaces returns the namespaces by which the pods are divided, if they are known.
func (s *session) listPodNamespaces() (names []string, isKnown bool) {
	if s.namespaces == nil {
		return s.settings.Namespaces, true
	}

	// Without the permission for namespaces, the pods can still be served as one shard.
	if _, isListed := s.namespaces.measureAge(); !isListed {
		return nil, s.namespaces.watch.Denied()
	}

	for _, e := range s.namespaces.listEntries() {
		names = append(names, e.Name)
	}
	return names, true
}

// syncShards publishes the shards if they have changed, and reports whether they are known.
func (s *session) syncShards() bool {
	namespaces, isKnown := s.listPodNamespaces()
	if !isKnown {
		return false
	}

	shards := listShards(s.resources, namespaces)
	if s.published != nil && slices.Equal(shards, s.published) {
		return true
	}

	locators := map[Shard]owner.Locator{}
	for _, shard := range shards {
		locators[shard] = s.cfg.Locate(shard)
	}

	s.mu.Lock()
	s.locators = locators
	s.mu.Unlock()

	s.published = append([]Shard{}, shards...)
	s.cfg.Publish(shards)
	return true
}

// syncWatches starts and stops watches. It reports false while the node does not know its peers.
func (s *session) syncWatches(now time.Time) bool {
	isAssigned := func(owner.Locator) bool { return true }
	if node := s.cfg.Node; node != nil {
		view, isKnown := node.Preview()
		if !isKnown {
			return false
		}
		isAssigned = newAssignment(view, node.Name, now)
	}

	s.mu.Lock()
	defer s.mu.Unlock()

	for shard, locator := range s.locators {
		if isAssigned(locator) {
			s.watchLocked(shard).assignedAt = now
		}
	}

	for shard, w := range s.watched {
		if !w.isNeeded(now) || w.needsRestart(now) {
			w.stop()
			delete(s.watched, shard)
		}
	}
	return true
}

// watchLocked starts the watches of a shard unless they run. The caller must hold mu.
func (s *session) watchLocked(shard Shard) *watchedShard {
	if w := s.watched[shard]; w != nil {
		return w
	}

	keys := shard.listKeys(s.settings.Namespaces)
	w := &watchedShard{resource: s.resources[keys[0].Resource]}
	encode := func(object any) []byte { return w.resource.encodeSeries(object, s.supervisor) }

	for _, key := range keys {
		m := &mirror{encode: encode, account: s.cfg.Memory}
		m.watch, m.stop = s.watches.ReflectBuiltin(key, w.resource.object, m)
		w.mirrors = append(w.mirrors, m)
	}

	s.watched[shard] = w
	return w
}

// checkWatches records which watches work, and returns their status.
func (s *session) checkWatches() Status {
	var mirrors []*mirror
	if s.namespaces != nil {
		mirrors = append(mirrors, s.namespaces)
	}

	s.mu.Lock()
	shards := slices.Sorted(maps.Keys(s.watched))
	for _, shard := range shards {
		mirrors = append(mirrors, s.watched[shard].mirrors...)
	}
	s.mu.Unlock()

	for _, m := range mirrors {
		m.recordResult()
	}

	status := summariseMirrors(mirrors)
	status.Watched = shards
	return status
}

// readPage returns the page of a shard without waiting.
func (s *session) readPage(shard Shard) (Page, error) {
	w, err := s.watchForScrape(shard, time.Now())
	if err != nil {
		return Page{}, err
	}

	page, err := w.readPage()
	if err != nil {
		return Page{}, err
	}
	return page, w.admitPage(page, s.cfg.Memory)
}

// watchForScrape returns the watches of a shard, and keeps them for the next scrape.
func (s *session) watchForScrape(shard Shard, now time.Time) (*watchedShard, error) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.locators == nil {
		return nil, errNotListed
	}

	// The scraper learns of a deleted namespace a little later, so its watch may still be read.
	_, exists := s.locators[shard]
	if !exists && s.watched[shard] == nil {
		return nil, fmt.Errorf("%w %q", ErrUnknownShard, shard)
	}

	w := s.watchLocked(shard)
	if !w.isAssigned(now) {
		w.scrapedAt = now
	}
	return w, nil
}
