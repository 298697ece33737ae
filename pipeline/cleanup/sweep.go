// Package cleanup finds the files below the storage path that the running configuration does not use.
// It reports those with undelivered data, and deletes empty queues and caches after a delay.
//
// Invariant: undelivered data, damaged queues, read positions and unknown files are never deleted.
//
// Invariant: nothing is deleted that belongs to a component or an endpoint that runs, waits or drains.
//
// Symbolic links are not followed.
package cleanup

import (
	"context"
	"log/slog"
	"os"
	"path"
	"time"

	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/base/syncs"
	"github.com/divvy-collector/divvy/telemetry/status"
)

const (
	// retention is how long unused files stay, so that a change that is soon reverted keeps its caches.
	retention = 5 * time.Minute

	// interval is the time between sweeps. A sweep lists directories, and reads only changed queues.
	interval = 10 * time.Second

	// settleTime is the time for components to open or close their queues after a start or a reload.
	settleTime = time.Second
)

// Config configures a Sweeper.
type Config struct {
	Dir   string          // the storage path
	Kinds map[string]Kind // all component types, by name
	Log   *slog.Logger

	// Lock calls its argument, unless no configuration runs. No claim is added during the call.
	Lock func(func(Claims))
}

// A Result describes the unused queues.
type Result struct {
	Abandoned []status.AbandonedQueue
	Draining  []string // IDs of the components that still have such a queue open
}

// A Sweeper watches a storage path. It is safe for concurrent use.
type Sweeper struct {
	cfg      Config
	result   *cell.Cell[Result]
	reloaded chan struct{}

	// These fields belong to Run.
	unused map[owner]history
	queues map[string]inspectedQueue // by directory
}

// A history is the state of a leftover across sweeps.
type history struct {
	since    time.Time
	isLogged bool
}

// New returns a Sweeper that does not run yet.
func New(cfg Config) *Sweeper {
	return &Sweeper{cfg: cfg, result: cell.New(Result{}), reloaded: make(chan struct{}, 1)}
}

// Result returns the result of the latest sweep.
func (s *Sweeper) Result() Result { return s.result.Load() }

// NoteReload brings the next sweep forward. It does not block.
func (s *Sweeper) NoteReload() { syncs.Notify(s.reloaded) }

// Run sweeps until ctx is done.
func (s *Sweeper) Run(ctx context.Context) {
	due := time.Now().Add(settleTime)
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.reloaded:
			due = time.Now().Add(min(settleTime, time.Until(due)))
		case <-time.After(time.Until(due)):
			s.sweep()

			due = time.Now().Add(interval)
			if len(s.Result().Draining) > 0 {
				due = time.Now().Add(settleTime)
			}
		}
	}
}

func (s *Sweeper) sweep() {
	var claims Claims
	s.cfg.Lock(func(c Claims) { claims = c })
	if claims == nil {
		return
	}

	var result Result
	var expired []leftover
	unused := map[owner]history{}
	reader := newInspector(s.cfg.Dir, s.queues)

	for _, l := range s.findLeftovers("", claims) {
		h, isKnown := s.unused[l.owner]
		if !isKnown {
			h.since = time.Now()
		}

		switch c := reader.inspect(l); {
		case c.isOpen:
			result.Draining = append(result.Draining, l.id)
			continue
		case c.items > 0:
			q := l.describe(c, h.since)
			result.Abandoned = append(result.Abandoned, q)
			if !h.isLogged {
				s.cfg.Log.Warn("a queue is abandoned", "paths", q.Paths, q.Unit, q.Items, "remedy", q.Remedy)
			}
			h.isLogged = true
		case c.isDisposable() && time.Since(h.since) >= retention:
			expired = append(expired, l)
			continue // after a failure, the period starts again
		}
		unused[l.owner] = h
	}

	s.unused = unused
	s.queues = reader.current
	s.result.Set(result)

	for _, l := range expired {
		s.cfg.Lock(func(c Claims) { s.removeLeftover(l, c) })
	}
}

// removeLeftover deletes the disposable files of l. It checks them again, because a reload may have
// used them since the sweep began.
func (s *Sweeper) removeLeftover(l leftover, claims Claims) {
	if claims.covers(l.owner) {
		return
	}
	c := newInspector(s.cfg.Dir, nil).inspect(l)
	if !c.isDisposable() {
		return
	}

	for _, name := range c.disposable {
		if err := os.Remove(name); err != nil {
			s.cfg.Log.Warn("cannot delete an unused file", "err", err)
			return
		}
	}

	for dir := path.Dir(l.id); dir != "." && !claims.covers(owner{id: dir}); dir = path.Dir(dir) {
		_ = os.Remove(path.Join(s.cfg.Dir, dir)) // it fails unless the module's directory is empty
	}
}
