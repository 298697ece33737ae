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

	"github.com/divvy-collector/divvy/base/backoff"
	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/base/dockerclient"
	"github.com/divvy-collector/divvy/base/supervise"
	"github.com/divvy-collector/divvy/base/syncs"
	"github.com/divvy-collector/divvy/base/vfs"
	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/logs/positions"
	"github.com/divvy-collector/divvy/telemetry/live"
)

// Settings select the logs to read and their destination.
type Settings struct {
	Client  *client.Client // changing it reopens all logs
	Targets []Target
	Next    logs.Sink

	// Every is how often stopped containers are polled while the daemon's events are unavailable.
	// It must be positive.
	Every time.Duration
}

// Config configures a Source.
type Config struct {
	Settings
	ID       string // the component ID; see logs.NewBranch
	Disk     vfs.FS
	Dir      string // directory of the positions file
	Log      *slog.Logger
	Registry prometheus.Registerer // nil: no metrics

	// Live receives the forwarded lines, and Flow counts them. Both may be nil.
	Live *live.Feed
	Flow *live.Flow
}

// A Source follows the logs of containers. Run must be called only once; the other methods are safe
// for concurrent use.
type Source struct {
	saves    positions.SaveReporter
	conf     Config
	log      *slog.Logger
	metrics  metrics
	settings *cell.Cell[Settings]

	mu        sync.Mutex
	problem   string // why no log can be read; empty if healthy
	positions *positionFile
	followers map[string]*follower
	progress  map[string]*progress // of followers, and of former followers with held lines
	early     map[string]*earlyLog // of containers that have started and have no follower
	listening bool                 // the event stream is open
	polled    time.Time            // when the followers were last woken in the absence of events
}

// New returns a source, which starts reading in Run.
func New(cfg Config) *Source {
	return &Source{
		conf:      cfg,
		log:       cfg.Log,
		metrics:   newMetrics(cfg.Registry),
		settings:  cell.New(cfg.Settings),
		followers: map[string]*follower{},
		progress:  map[string]*progress{},
		early:     map[string]*earlyLog{},
	}
}

// Update replaces the settings. The logs of containers that remain targets stay open.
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

	syncLines := func() error { return logs.Sync(s.settings.Load().Next) }
	stopSync := p.StartSync(ctx, syncLines, s.log)
	defer stopSync()

	for ctx.Err() == nil {
		s.runSession(ctx)
	}

	s.saveHeldPositions()
	s.mu.Lock()
	for _, held := range s.progress {
		held.closeOrigins()
	}
	s.mu.Unlock()

	if err := p.Close(); err != nil {
		return fmt.Errorf("close positions: %w", err)
	}
	return nil
}

// retryWithBackoff calls f until it returns nil, ctx is done or changed is closed. It reports
// whether f succeeded.
func (s *Source) retryWithBackoff(ctx context.Context, changed <-chan struct{}, f func() error) bool {
	retry := backoff.Backoff{Min: minBackoff, Max: maxBackoff}
	for {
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

// setProblem records why no log can be read, and logs the error if it is new. A nil err clears it.
func (s *Source) setProblem(err error) {
	text := ""
	if err != nil {
		text = dockerclient.Explain(err.Error())
	}

	s.mu.Lock()
	isNew := text != s.problem
	s.problem = text
	s.mu.Unlock()

	if isNew && text != "" {
		s.log.Error("cannot read the logs of containers; trying again", "err", text)
	}
}

// runSession follows the containers of one daemon until ctx is done or the client changes.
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
		dockerclient.Watch(ctx, set.Client, dockerclient.Watcher{
			Listening: s.setListening,
			Happened: func(id string, action events.Action) {
				if action == events.ActionStart {
					s.openEarly(ctx, wg, set.Client, id)
				}
				s.handleEvent(id, action)
			},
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

// runPeriodicTasks saves positions and polls on each tick, until changed is closed. It returns
// false when ctx is done.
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

// syncFollowers starts followers for new targets, and lets the followers of removed targets finish.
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

// removeFollower removes f, or returns false if its container has become a target again.
func (s *Source) removeFollower(f *follower) bool {
	s.mu.Lock()
	defer s.mu.Unlock()

	if f.isTargeted() {
		return false
	}
	delete(s.followers, f.id)
	return true
}

// clearFollowers removes the followers of a session after they have exited.
func (s *Source) clearFollowers() {
	s.mu.Lock()
	defer s.mu.Unlock()
	clear(s.followers)
}

// setListening records whether the event stream is open. Events may have been missed before it
// opened, so all followers poll again.
func (s *Source) setListening(listening bool) {
	s.mu.Lock()
	s.listening = listening
	s.polled = time.Now()
	s.mu.Unlock()

	if listening {
		s.wakeAll()
	}
}

// pollIfDue periodically wakes the followers while the event stream is unavailable.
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

// wakeAll makes all waiting followers poll their containers.
func (s *Source) wakeAll() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, f := range s.followers {
		syncs.Notify(f.wake)
	}
}

// handleEvent wakes the follower of a container that has started or was removed.
func (s *Source) handleEvent(id string, action events.Action) {
	s.mu.Lock()
	f := s.followers[id]
	p := s.positions
	s.mu.Unlock()

	if f != nil {
		syncs.Notify(f.wake)
	} else if action == events.ActionDestroy {
		s.reportSaveError(p.Drop(id))
	}
}

// Statuses returns the status of each container, sorted by ID.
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

// Fault returns why no log can be read, or "" if the source is healthy.
func (s *Source) Fault() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.problem
}
