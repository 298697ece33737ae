package docker

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/moby/moby/api/types/events"
	"github.com/moby/moby/client"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/divvy-collector/divvy/cell"
	"github.com/divvy-collector/divvy/internal/backoff"
	"github.com/divvy-collector/divvy/internal/supervise"
	"github.com/divvy-collector/divvy/local/dockerd"
	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/telemetry/live"
	"github.com/divvy-collector/divvy/vfs"
)

// Settings say what is read and where it goes.
type Settings struct {
	Client  *client.Client // of the daemon; another one begins all answers anew
	Targets []Target
	Next    logs.Sink

	// Every is how often containers that have stopped are looked at, where the daemon tells
	// no events. Greater than 0.
	Every time.Duration
}

// Config is what a Source is made of.
type Config struct {
	Settings
	Disk     vfs.FS
	Dir      string // of the positions
	Log      *slog.Logger
	Registry prometheus.Registerer // nil: no metrics

	// Live is told of the lines that pass, Flow how many do. Both may be nil.
	Live *live.Feed
	Flow *live.Flow
}

// A Source follows the logs of containers. Run is called once; any number of goroutines may
// use the rest.
type Source struct {
	conf     Config
	log      *slog.Logger
	metrics  metrics
	settings *cell.Cell[Settings]

	mu        sync.Mutex
	problem   string // why nothing can be read; empty: it can
	saveError string // why positions cannot be saved; empty: they can
	positions *positionFile
	followers map[string]*follower
	progress  map[string]*progress // of followers, and of those before whose lines are held
	listening bool                 // the daemon tells events
	polled    time.Time            // when those who wait were woken for the lack of events
}

// New returns a source that reads nothing yet.
func New(cfg Config) *Source {
	return &Source{
		conf: cfg, log: cfg.Log, metrics: newMetrics(cfg.Registry), settings: cell.New(cfg.Settings),
		followers: map[string]*follower{}, progress: map[string]*progress{},
	}
}

// Update replaces the settings. Answers of containers that stay targets go on.
func (s *Source) Update(set Settings) { s.settings.Set(set) }

// Run reads logs until ctx is done.
func (s *Source) Run(ctx context.Context) error {
	var p *positionFile
	s.retryWithBackoff(ctx, nil, func() (err error) {
		p, err = openPositions(s.conf.Disk, s.conf.Dir)
		return err
	})
	if p == nil {
		return nil
	}
	s.mu.Lock()
	s.positions = p
	s.mu.Unlock()
	for ctx.Err() == nil {
		s.runSession(ctx)
	}
	s.saveHeldPositions()
	s.mu.Lock()
	for _, held := range s.progress {
		held.close()
	}
	s.mu.Unlock()
	if err := p.Close(); err != nil {
		return fmt.Errorf("close positions: %w", err)
	}
	return nil
}

// retryWithBackoff calls f until it returns nil, ctx is done or changed is closed, with pauses that
// grow. It reports whether f has returned nil.
func (s *Source) retryWithBackoff(ctx context.Context, changed <-chan struct{}, f func() error) bool {
	for retry := (backoff.Backoff{Min: minBackoff, Max: maxBackoff}); ; {
		err := f()
		if ctx.Err() != nil {
			return false
		}
		s.setProblem(err)
		if err == nil {
			return true
		}
		select {
		case <-time.After(retry.Next()):
		case <-changed:
			return false
		case <-ctx.Done():
			return false
		}
	}
}

// setProblem keeps why nothing can be read, and logs it if it is new.
func (s *Source) setProblem(err error) {
	text := ""
	if err != nil {
		text = dockerd.Explain(err.Error())
	}
	s.mu.Lock()
	isNew := text != s.problem
	s.problem = text
	s.mu.Unlock()
	if isNew && text != "" {
		s.log.Error("cannot read the logs of containers; trying again", "err", text)
	}
}

// runSession follows the containers of one daemon until ctx is done or there is another client.
func (s *Source) runSession(ctx context.Context) {
	set, changed := s.settings.Get()
	reached := s.retryWithBackoff(ctx, changed, func() error {
		requestCtx, done := context.WithTimeout(ctx, requestTimeout)
		defer done()
		_, err := set.Client.Ping(requestCtx, client.PingOptions{NegotiateAPIVersion: true})
		return err
	})
	if !reached {
		return
	}
	ctx, cancel := context.WithCancel(ctx)
	wg := supervise.NewGroup(ctx)
	defer set.Client.Close() // its idle connections
	defer s.clearFollowers()
	defer wg.Wait()
	defer cancel()
	wg.Go(func() {
		dockerd.Watch(ctx, set.Client, dockerd.Watcher{
			Listening: s.setListening, Happened: s.handleEvent,
			Actions: []events.Action{events.ActionStart, events.ActionDestroy},
		})
	})
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	for {
		latest, changed := s.settings.Get()
		if latest.Client != set.Client {
			return
		}
		s.syncFollowers(ctx, wg, latest)
		if !s.runPeriodicTasks(ctx, changed, tick.C) {
			return
		}
	}
}

// runPeriodicTasks does what is due from time to time, until changed is closed. It returns false when
// ctx is done.
func (s *Source) runPeriodicTasks(ctx context.Context, changed <-chan struct{}, tick <-chan time.Time) bool {
	for {
		select {
		case <-ctx.Done():
			return false
		case <-changed:
			return true
		case <-tick:
			s.saveHeldPositions()
			s.pollIfDue()
		}
	}
}

// syncFollowers begins to follow new targets, and leaves those that are none any more.
func (s *Source) syncFollowers(ctx context.Context, wg *supervise.Group, set Settings) {
	s.mu.Lock()
	defer s.mu.Unlock()
	removed := maps.Clone(s.followers)
	for _, t := range set.Targets {
		f := s.followers[t.ID]
		delete(removed, t.ID)
		if f != nil {
			t = t.reuseStreams(f.target.Load())
			f.target.Store(&t)
			f.setTargeted(true)
			continue
		}
		if s.progress[t.ID] == nil {
			at, _ := s.positions.Get(t.ID)
			s.progress[t.ID] = newProgress(t.ID, at)
		}
		f = s.newFollower(t.ID, set.Client, s.progress[t.ID])
		f.target.Store(&t)
		s.followers[t.ID] = f
		wg.Go(func() { f.run(ctx) })
	}
	for _, f := range removed {
		f.setTargeted(false)
	}
}

// removeFollower takes f off the list, and returns false if it is wanted again.
func (s *Source) removeFollower(f *follower) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if f.isTargeted() {
		return false
	}
	delete(s.followers, f.id)
	return true
}

// clearFollowers forgets the followers of a session, which have ended.
func (s *Source) clearFollowers() {
	s.mu.Lock()
	defer s.mu.Unlock()
	clear(s.followers)
}

// setListening notes whether the daemon tells events. What happened before it does is not known,
// so those who wait look again.
func (s *Source) setListening(listening bool) {
	s.mu.Lock()
	s.listening, s.polled = listening, time.Now()
	s.mu.Unlock()
	if listening {
		s.wakeAll()
	}
}

// pollIfDue has containers looked at every so often where the daemon tells no events.
func (s *Source) pollIfDue() {
	every := s.settings.Load().Every
	s.mu.Lock()
	due := !s.listening && time.Since(s.polled) >= every
	if due {
		s.polled = time.Now()
	}
	s.mu.Unlock()
	if due {
		s.wakeAll()
	}
}

// wakeAll has the followers look that wait for a start.
func (s *Source) wakeAll() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, f := range s.followers {
		signal(f.wake)
	}
}

// handleEvent wakes the follower of a container that has started or was removed.
func (s *Source) handleEvent(id string, action events.Action) {
	s.mu.Lock()
	f, p := s.followers[id], s.positions
	s.mu.Unlock()
	if f != nil {
		signal(f.wake)
	} else if action == events.ActionDestroy {
		s.reportSaveError(p.Drop(id))
	}
}

// Statuses returns how each container is doing, in the order of their IDs.
func (s *Source) Statuses() []Status {
	s.mu.Lock()
	list := slices.Collect(maps.Values(s.followers))
	s.mu.Unlock()
	out := make([]Status, len(list))
	for i, f := range list {
		out[i] = f.status()
	}
	slices.SortFunc(out, func(a, b Status) int { return strings.Compare(a.ID, b.ID) })
	return out
}

// Trouble returns why no log at all can be read; empty: nothing is wrong.
func (s *Source) Trouble() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.problem
}
