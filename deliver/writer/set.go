package writer

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/base/supervise"
	"github.com/divvy-collector/divvy/base/syncs"
	"github.com/divvy-collector/divvy/deliver"
	"github.com/divvy-collector/divvy/deliver/account"
	"github.com/divvy-collector/divvy/deliver/httpsend"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// A Handler is a signal's part of one endpoint, whose configuration has the type C.
type Handler[C any] interface {
	Protocol() Protocol

	// Configure applies a changed configuration. It may be called at any time.
	Configure(C)
}

// An Engine has the methods that the Writers of metrics, logs and profiles have in common. A Set
// implements it, and the Writers embed it.
type Engine interface {
	// Run sends until ctx is done, then delivers the rest within Config.Drain or hands it to a peer.
	// It returns nil when every endpoint has stopped. It must be called once.
	Run(ctx context.Context) error

	// Status returns the state of each endpoint, in the order of the configuration.
	Status() []deliver.Status

	// History returns the last hour of an endpoint that Status names.
	History(name string) []status.Point

	// Opened reports whether appended data survives a crash. Run opens the queues.
	Opened() bool

	// Health returns an error if an endpoint is unhealthy, and the time at which the current state
	// began.
	Health() (since time.Time, err error)

	// MatchStored returns how well the endpoints match the queues that another component has left in dir.
	MatchStored(dir string) account.Match

	// ReceiveMessage receives a message from the Writer of another node. It does not block.
	ReceiveMessage(node string, message []byte)

	// ReceiveBacklog stores a part of the backlog of another node, which must be a member of the
	// cluster.
	ReceiveBacklog(ctx context.Context, request []byte) error
}

// A Set holds the endpoints of one component. It is safe for concurrent use, except that Update
// must not be called concurrently with itself.
type Set[C any, H Handler[C]] struct {
	cfg        Config
	settingsOf func(C) Settings
	newHandler func(*Endpoint, C) H

	endpoints *cell.Cell[[]*Endpoint]
	handlers  *cell.Cell[[]H]
	configs   []C

	closedQueues sync.Mutex // held while queues without an endpoint are read or renamed

	mu      sync.Mutex
	removed map[string]*Endpoint // removed endpoints that are still draining, by key

	// A removed endpoint is in uncounted until it has stopped, and then in removedCounts.
	uncounted     []*Endpoint
	removedCounts status.SignalCounts
}

// NewSet returns a Set without endpoints. newHandler can only call Logger on its endpoint.
func NewSet[C any, H Handler[C]](cfg Config, settingsOf func(C) Settings, newHandler func(*Endpoint, C) H) *Set[C, H] {
	return &Set[C, H]{
		cfg:        cfg.withDefaults(),
		settingsOf: settingsOf,
		newHandler: newHandler,
		endpoints:  cell.New[[]*Endpoint](nil),
		handlers:   cell.New[[]H](nil),
		removed:    map[string]*Endpoint{},
	}
}

// Handlers returns the handlers in the order of the configuration.
func (s *Set[C, H]) Handlers() []H { return s.handlers.Load() }

// Update replaces the endpoints. An endpoint with a known key keeps running with its queues, unless the
// key is reassigned. A removed endpoint is drained, unless a new one inherits its queues. On error, s is unchanged.
func (s *Set[C, H]) Update(configs []C) error {
	s.closedQueues.Lock()
	defer s.closedQueues.Unlock()

	byKey := map[string]Settings{}
	for _, c := range configs {
		settings := s.settingsOf(c)
		byKey[settings.Place.Key()] = settings
	}

	old := s.endpoints.Load()
	var reassigned map[string]string
	if len(old) > 0 {
		reassigned = s.findReassigned(byKey)
	}

	// The steps that can fail precede all changes.
	changes := make([]endpointChange, len(configs))
	for i, c := range configs {
		var err error
		changes[i], err = s.prepareChange(c, old, reassigned)
		if err != nil {
			return err
		}
	}

	endpoints := make([]*Endpoint, len(configs))
	handlers := make([]H, len(configs))
	for i, c := range configs {
		if changes[i].previous < 0 {
			placeholder := deliver.NamePlaceholder(i, len(configs))
			endpoints[i], handlers[i] = s.createEndpoint(c, changes[i].settings, changes[i].client, placeholder)
		} else {
			endpoints[i], handlers[i] = s.reconfigureEndpoint(c, changes[i])
		}
	}

	var keys []string
	for _, e := range endpoints {
		keys = append(keys, e.key)
	}
	for _, e := range endpoints {
		e.siblings.Store(&keys)
		syncs.Notify(e.accountChanged)
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	for _, e := range old {
		if !slices.Contains(endpoints, e) {
			s.removed[e.key] = e
			s.uncounted = append(s.uncounted, e)
		}
	}

	s.configs = slices.Clone(configs)
	s.handlers.Set(handlers)
	s.endpoints.Set(endpoints)
	return nil
}

// An endpointChange holds the values that Update applies to one endpoint.
type endpointChange struct {
	settings Settings
	client   *httpsend.Client
	previous int // index of the running endpoint with the same key; -1: none
}

// prepareChange returns the change for c. It keeps the client of an endpoint in old whose HTTP
// settings are the same.
func (s *Set[C, H]) prepareChange(c C, old []*Endpoint, reassigned map[string]string) (endpointChange, error) {
	settings := s.settingsOf(c)
	k := slices.IndexFunc(old, func(e *Endpoint) bool { return e.key == settings.Place.Key() && reassigned[e.key] == "" })
	if k >= 0 && reflect.DeepEqual(old[k].settings.Load().HTTP, settings.HTTP) {
		return endpointChange{settings: settings, client: old[k].Client(), previous: k}, nil
	}

	config := *settings.HTTP
	config.AllowDefects = settings.Place.AllowDefects
	client, err := httpsend.New(config, s.cfg.Dial)
	if err != nil {
		return endpointChange{}, fmt.Errorf("configure endpoint %q: %w", settings.Place.Title(), err)
	}
	return endpointChange{settings: settings, client: client, previous: k}, nil
}

// reconfigureEndpoint applies a change to a running endpoint, and returns that endpoint.
func (s *Set[C, H]) reconfigureEndpoint(c C, change endpointChange) (*Endpoint, H) {
	e := s.endpoints.Load()[change.previous]
	h := s.Handlers()[change.previous]

	replaced := e.client.Swap(change.client)
	if replaced != change.client {
		replaced.Close()
	}

	if !reflect.DeepEqual(s.configs[change.previous], c) {
		h.Configure(c)
		e.Configure(change.settings)
	}
	return e, h
}

// createEndpoint returns a new endpoint. A removed one that still has its queue stops draining.
func (s *Set[C, H]) createEndpoint(c C, settings Settings, client *httpsend.Client, placeholder string) (e *Endpoint, h H) {
	s.mu.Lock()
	if predecessor := s.removed[settings.Place.Key()]; predecessor != nil {
		predecessor.abortDrain()
	}
	s.mu.Unlock()

	cfg := s.cfg
	cfg.Log = cfg.Log.With("endpoint", settings.Place.Title())
	if settings.Place.Key() == placeholder && cfg.Cluster != nil {
		local := *cfg.Cluster
		local.Call = nil // a peer that cannot deliver either must not receive the backlog
		cfg.Cluster = &local
	}

	e = NewEndpoint(cfg, settings, NewQuota(), func(e *Endpoint) Protocol {
		h = s.newHandler(e, c)
		return h.Protocol()
	})
	e.client.Store(client)
	e.placeholder = placeholder
	return e, h
}

// Run runs the endpoints until ctx is done and they have stopped. It returns nil, and must be called
// once.
func (s *Set[C, H]) Run(ctx context.Context) error {
	deliver.Keep(ctx, s.endpoints, func(endpointCtx context.Context, e *Endpoint) {
		e.isRunning.Store(true)
		defer e.isRunning.Store(false)

		if s.inheritQueues(endpointCtx, e) {
			history := supervise.NewGroup(ctx)
			history.Go(func() { RecordHistory(endpointCtx, e, e.Status) })
			e.Run(endpointCtx, func() bool { return ctx.Err() != nil })
			history.Wait()
		} else {
			e.stopIntake()
			e.closeClient()
		}
		final := e.Status(time.Now())

		s.mu.Lock()
		defer s.mu.Unlock()
		if s.removed[e.key] == e {
			delete(s.removed, e.key)
		}
		if i := slices.Index(s.uncounted, e); i >= 0 {
			s.uncounted = slices.Delete(s.uncounted, i, i+1)
			addOutcomes(&s.removedCounts, final)
		}
	}, s.reportOrphanedQueues)
	return nil
}

// RecordHistory adds points to the history of e until ctx is done.
func RecordHistory(ctx context.Context, e *Endpoint, statusAt func(time.Time) deliver.Status) {
	tick := time.Tick(status.PointEvery)
	for {
		select {
		case <-ctx.Done():
			return
		case now := <-tick:
			if e.sets[0].main.isReady() {
				e.sets[0].main.Remember(statusAt(now), now)
			}
		}
	}
}

// reportOrphanedQueues warns of queues on disk that no endpoint delivers.
func (s *Set[C, H]) reportOrphanedQueues() {
	s.closedQueues.Lock()
	defer s.closedQueues.Unlock()

	var used []deliver.Place
	inherited := s.pairEndpoints(s.cfg.Dir)
	for _, e := range s.endpoints.Load() {
		key := cmp.Or(inherited[e.key], e.former, e.key)
		used = append(used, deliver.Place{Name: e.key}, deliver.Place{Name: key}, deliver.Place{Name: e.placeholder})

		for _, qs := range e.sets {
			for _, id := range listGuestIDs(s.cfg.FS, path.Join(qs.root, escapeName(key))) {
				used = append(used, deliver.Place{Name: key + guestInfix + id})
			}
		}
	}

	deliver.WarnOrphanedQueues(s.cfg.FS, s.cfg.Dir, used, s.cfg.Log, s.cfg.Items)
	deliver.WarnOrphanedQueues(s.cfg.FS, path.Join(s.cfg.Dir, tenantsDir), used, s.cfg.Log, s.cfg.Items)
}

func (s *Set[C, H]) findEndpoint(key string, _ bool) *Endpoint {
	for _, e := range s.endpoints.Load() {
		if e.key == key {
			return e
		}
	}
	return nil
}

// ReceiveMessage receives a message of Cluster.Send. It does not block.
func (s *Set[C, H]) ReceiveMessage(from string, message []byte) {
	if err := ReceiveMessage(from, message, s.findEndpoint); err != nil {
		s.cfg.Log.Warn("cannot decode a peer's message", "peer", from, "err", err)
	}
}

// ReceiveBacklog receives a request of Cluster.Call.
func (s *Set[C, H]) ReceiveBacklog(ctx context.Context, request []byte) error {
	return ReceiveBacklog(ctx, request, s.findEndpoint)
}

// Status returns the state of each endpoint, in the order of the configuration.
func (s *Set[C, H]) Status() []deliver.Status {
	list, _ := s.StatusWithHandlers()
	return list
}

// StatusWithHandlers is like Status, and also returns the handler of each endpoint.
func (s *Set[C, H]) StatusWithHandlers() (list []deliver.Status, handlers []H) {
	s.mu.Lock()
	endpoints := s.endpoints.Load()
	handlers = s.handlers.Load()
	draining := slices.Clone(s.uncounted)
	removed := s.removedCounts
	s.mu.Unlock()

	now := time.Now()
	for _, e := range draining {
		current := e.Status(now)
		addOutcomes(&removed, current)
		removed.Backlog += current.Backlog + current.Apart
	}

	for _, e := range endpoints {
		list = append(list, e.Status(now))
	}
	if len(list) > 0 {
		list[0].Removed = removed
	}
	return list, handlers
}

// addOutcomes adds the delivered and the lost items of s to sum.
func addOutcomes(sum *status.SignalCounts, s deliver.Status) {
	sum.Sent += s.Sent
	for _, n := range s.Dropped {
		sum.Dropped += n
	}
}

// History returns the last hour of the endpoint with the given key.
func (s *Set[C, H]) History(key string) []status.Point {
	if e := s.findEndpoint(key, false); e != nil {
		return deliver.Endpoints{e.Main()}.History(key)
	}
	return nil
}

// Opened reports whether appended records survive a crash.
func (s *Set[C, H]) Opened() bool {
	return !slices.ContainsFunc(s.endpoints.Load(), func(e *Endpoint) bool { return !e.IsOpen() })
}

// Health returns an error if an endpoint is unhealthy, and the time at which the current state
// began.
func (s *Set[C, H]) Health() (since time.Time, err error) {
	for _, e := range s.endpoints.Load() {
		at, side, reason := e.Fault()
		switch {
		case side:
			return at, fmt.Errorf("endpoint %s, %w", e.key, reason)
		case reason != nil:
			return at, fmt.Errorf("endpoint %s: %w", e.key, reason)
		case at.After(since):
			since = at
		}
	}
	return since, nil
}
