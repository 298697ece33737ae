package operator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/prometheus/config"
	"go.yaml.in/yaml/v2"

	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/cluster/owner"
)

// An Engine watches the objects of one kind. It is safe for concurrent use.
type Engine struct {
	conf      *cell.Cell[Config]
	discovery *discoveryMetrics
	metrics   *metrics
	timing    reconcileTiming
	published map[string]*Job // the last list, by name; accessed only by Run

	mu        sync.Mutex // guards the fields below
	startedAt time.Time  // when the session started; zero before the first one
	synced    bool
	current   *session // nil if no session is running
	err       error    // set if the session could not be opened
}

// New returns an Engine that has not connected yet.
func New(cfg Config) (*Engine, error) {
	cfg, err := applyDefaults(cfg)
	if err != nil {
		return nil, err
	}

	e := &Engine{conf: cell.New(cfg), timing: defaultTiming(), published: map[string]*Job{}}
	e.discovery, err = newDiscoveryMetrics(cfg.Registry)
	if err != nil {
		return nil, err
	}
	e.metrics, err = newMetrics(cfg.Registry, e.Objects)
	return e, err
}

// applyDefaults validates cfg and returns it with defaults applied.
func applyDefaults(cfg Config) (Config, error) {
	if err := cfg.Validate(); err != nil {
		return cfg, err
	}

	cfg.Scrape.Interval = cmp.Or(cfg.Scrape.Interval, defaultInterval)
	cfg.Scrape.Timeout = cmp.Or(cfg.Scrape.Timeout, min(defaultTimeout, cfg.Scrape.Interval))
	cfg.SyncTimeout = cmp.Or(cfg.SyncTimeout, defaultSyncTimeout)
	if cfg.Log == nil {
		cfg.Log = slog.New(slog.DiscardHandler)
	}

	if cfg.Scrape.Timeout > cfg.Scrape.Interval {
		return cfg, fmt.Errorf("default scrape timeout %s is greater than the default scrape interval %s",
			cfg.Scrape.Timeout, cfg.Scrape.Interval)
	}
	return cfg, nil
}

// Update replaces the configuration with cfg, which must have the same Kind. The current jobs are
// kept until the new configuration has synced. On error, the Engine is unchanged.
func (e *Engine) Update(cfg Config) error {
	cfg, err := applyDefaults(cfg)
	if err != nil {
		return err
	}
	e.conf.Set(cfg)
	return nil
}

// Run watches the objects until ctx is done.
func (e *Engine) Run(ctx context.Context) {
	for ctx.Err() == nil {
		cfg, replaced := e.conf.Get()
		e.runSession(ctx, cfg, replaced)
	}
}

// runSession runs a session for cfg until ctx is done or cfg is replaced.
func (e *Engine) runSession(ctx context.Context, cfg Config, replaced <-chan struct{}) {
	s, err := openSession(e, cfg)
	if err != nil {
		// Client setup fails on invalid files, which may be fixed later.
		cfg.Log.Error("cannot create the Kubernetes client", "err", err)
		e.setSession(nil, err)
		select {
		case <-ctx.Done():
		case <-replaced:
		case <-time.After(cfg.SyncTimeout):
		}
		return
	}
	defer s.close()

	e.setSession(s, nil)
	defer e.setSession(nil, nil)
	s.run(ctx, replaced)
}

// setSession sets the session that serves status queries. s is nil if none is running, and err
// holds the cause, if any.
func (e *Engine) setSession(s *session, err error) {
	e.mu.Lock()
	defer e.mu.Unlock()

	e.current = s
	e.err = err
	e.synced = false
	e.startedAt = time.Now()
}

// currentSession returns the running session, or nil.
func (e *Engine) currentSession() *session {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.current
}

// Synced reports whether the objects, their references and their targets have completed the initial
// sync, so that the list of jobs is complete.
func (e *Engine) Synced() bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.synced
}

// Health returns an error if the jobs may be out of date or incomplete. The error names the failed
// verb and resource, or the duration of an overdue initial sync.
func (e *Engine) Health() error {
	e.mu.Lock()
	s := e.current
	synced := e.synced
	startedAt := e.startedAt
	err := e.err
	e.mu.Unlock()

	if s == nil {
		return err
	}

	err = s.watchError()
	elapsed := time.Since(startedAt)
	switch {
	case synced || elapsed < s.conf.SyncTimeout:
		return err
	case err != nil:
		return fmt.Errorf("initial sync is incomplete after %s: %w", elapsed.Round(time.Second), err)
	}
	return fmt.Errorf("initial sync is incomplete after %s", elapsed.Round(time.Second))
}

// SharingStatus returns the state of shared discovery.
func (e *Engine) SharingStatus() owner.SharingStatus {
	if s := e.currentSession(); s != nil {
		return s.pool.SharingStatus()
	}
	return owner.SharingStatus{}
}

// Objects returns the status of every object, in the order of namespace and
// name.
func (e *Engine) Objects() []ObjectStatus {
	s := e.currentSession()
	if s == nil {
		return nil
	}

	var out []ObjectStatus
	for _, r := range s.statuses.listRecords() {
		out = append(out, r.currentStatus())
	}

	slices.SortFunc(out, func(a, b ObjectStatus) int {
		return cmp.Or(cmp.Compare(a.Namespace, b.Namespace), cmp.Compare(a.Name, b.Name))
	})
	return out
}

// ScrapeConfig returns the scrape configurations of an object as YAML, with secrets redacted. If
// there are none, the error gives the reason.
func (e *Engine) ScrapeConfig(namespace, name string) ([]byte, error) {
	s := e.currentSession()
	if s == nil {
		return nil, errors.New("nothing was read from Kubernetes yet")
	}

	r, ok := s.statuses.get(objectKey{namespace, name})
	switch {
	case !ok:
		return nil, fmt.Errorf("there is no %s %s/%s", s.conf.Kind, namespace, name)
	case r.status.Err != nil && len(r.scrapes) == 0:
		return nil, r.status.Err
	}
	return yaml.Marshal(map[string][]*config.ScrapeConfig{"scrape_configs": r.scrapes})
}

// A statusStore holds a record for every object. It is safe for concurrent use.
type statusStore struct {
	mu      sync.Mutex // guards the field below
	records map[objectKey]statusRecord
}

// A statusRecord holds the reported state of an object. It is immutable.
type statusRecord struct {
	status  ObjectStatus
	scrapes []*config.ScrapeConfig
	sources [][]*targetSource // parallel to scrapes
}

// currentStatus returns the status, including any current error of the sources.
func (r statusRecord) currentStatus() ObjectStatus {
	out := r.status
	for _, s := range slices.Concat(r.sources...) {
		if out.Err == nil {
			out.Err = s.Err()
		}
	}
	return out
}

func (s *statusStore) listRecords() []statusRecord {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Collect(maps.Values(s.records))
}

func (s *statusStore) get(k objectKey) (statusRecord, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	r, ok := s.records[k]
	return r, ok
}

func (s *statusStore) set(k objectKey, r statusRecord) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.records[k] = r
}

func (s *statusStore) remove(k objectKey) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.records, k)
}
