package scrape

import (
	"context"
	"fmt"
	"log/slog"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/condition"
	"github.com/divvy-collector/divvy/base/supervise"
	"github.com/divvy-collector/divvy/base/syncs"
	"github.com/divvy-collector/divvy/cluster/handover/batcher"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/cluster/ownership"
	"github.com/divvy-collector/divvy/cluster/schedule"
	"github.com/divvy-collector/divvy/profiles"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// A Pool scrapes the profiles of a set of targets, each at its slots. It is safe for concurrent
// use.
//
// mu guards the state derived from configuration and discovery. Each job copies the parts that it
// needs, so mu is never held while waiting for a sink or the network.
type Pool struct {
	clock          *schedule.Clock
	workspaces     chan *workspace // one per processor
	wg             supervise.Group
	outbox         *batcher.Outbox
	requestCtx     context.Context // parent of every request; cancelled when draining ends
	cancelRequests context.CancelFunc
	stopping       chan struct{} // closed when the pool stops serving slots

	mu         sync.Mutex
	set        *poolSettings
	sink       profiles.Sink
	discovered []telemetry.Target
	targets    map[owner.Key]*target
	order      []owner.Key
	targetSet  targetDigest // of order
	closed     bool         // incoming messages are ignored
	driver     *ownership.Driver[handoverItem, deltaState]
	timer      *time.Timer // advances driver; nil: it was never needed
}

// A target holds the scrape state of one profiled process.
type target struct {
	id      *targetIdentity  // guarded by the pool's mu, like sources and isOwned
	sources []*profileSource // one for each of id.requests, in the same order
	isOwned bool             // this node owned the last slot

	historyMu sync.Mutex // guards the fields below
	history   status.Past
	cause     string // of the last scrape: see status.Target
}

// New returns a pool without targets and with a sink that drops everything.
// It fails if cfg is invalid or its metrics cannot be registered.
func New(cfg Config) (*Pool, error) {
	if cfg.Log == nil {
		cfg.Log = slog.New(slog.DiscardHandler)
	}
	set, err := newSettings(cfg, nil)
	if err != nil {
		return nil, err
	}

	p := &Pool{
		set:      set,
		sink:     profiles.Fanout(nil),
		targets:  map[owner.Key]*target{},
		outbox:   batcher.New(cfg.SendMessage),
		stopping: make(chan struct{}),
	}
	p.driver = p.newDriver(cfg)
	if set.metrics, err = newMetrics(cfg.Registry, p.countOwned); err != nil {
		return nil, fmt.Errorf("register metrics: %w", err)
	}

	p.requestCtx, p.cancelRequests = context.WithCancel(context.Background())
	p.clock = schedule.New(schedule.Config{
		Self:  cfg.Self,
		View:  cfg.View,
		Lease: cfg.Lease,
		Log:   cfg.Log,
		Serve: p.serveLocked,
		Lock:  &p.mu,
	})

	p.workspaces = make(chan *workspace, runtime.GOMAXPROCS(0))
	for range cap(p.workspaces) {
		p.workspaces <- newWorkspace()
	}
	return p, nil
}

// countOwned returns the number of targets that this node currently owns.
func (p *Pool) countOwned() float64 {
	p.mu.Lock()
	locators := make([]owner.Locator, len(p.order))
	view := p.set.cfg.View.Load()
	self := p.set.cfg.Self
	for i, key := range p.order {
		locators[i] = p.targets[key].id.locator()
	}
	p.mu.Unlock()

	n := 0
	now := time.Now().Round(0)
	for _, locator := range locators {
		if m, ok := view.OwnerOf(locator, now); ok && m.Name == self && !m.Peer {
			n++
		}
	}
	return float64(n)
}

// Update replaces the configuration, except for Self, Log, Registry, Dial, SendMessage and Reaches.
// On error the pool is unchanged.
func (p *Pool) Update(cfg Config) error {
	p.mu.Lock()
	defer p.mu.Unlock()

	before := p.set
	cfg.Self = before.cfg.Self
	cfg.Log = before.cfg.Log
	cfg.Registry = before.cfg.Registry
	cfg.Dial = before.cfg.Dial
	cfg.SendMessage = before.cfg.SendMessage
	cfg.Reaches = before.cfg.Reaches
	set, err := newSettings(cfg, before)
	if err != nil {
		return err
	}

	p.set = set
	p.clock.Follow(cfg.View, cfg.Lease)
	if set.client != before.client {
		before.client.CloseIdleConnections()
	}
	p.syncTargetsLocked()
	return nil
}

// SetSink replaces the sink for profiles that start after the call.
func (p *Pool) SetSink(s profiles.Sink) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.sink = s
}

// SetTargets replaces the targets. Targets with equal keys are deduplicated. An existing target
// keeps its state.
func (p *Pool) SetTargets(discovered []telemetry.Target) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.discovered = discovered
	p.syncTargetsLocked()
}

// syncTargetsLocked rebuilds the targets from the discovered labels and the configuration. The
// caller must hold mu.
func (p *Pool) syncTargetsLocked() {
	before := p.targets
	p.targets = make(map[owner.Key]*target, len(p.discovered))
	p.order = p.order[:0]
	entries := make([]schedule.Entry, 0, len(p.discovered))

	invalid := map[string]string{}
	for _, f := range p.discovered {
		key := targetKey(&p.set.cfg, f)
		if p.targets[key] != nil {
			continue // a duplicate
		}
		id, err := newIdentity(&p.set.cfg, f)
		if err != nil {
			p.set.log.Error("target is left out", "target", status.HideLabels(f).String(), "err", err)
			invalid["target "+status.HideLabels(f).Get("__address__")] = err.Error()
			continue
		}

		t := before[key]
		if t == nil {
			t = &target{}
		}
		t.setIdentity(id)
		p.targets[key] = t
		p.order = append(p.order, key)
		entries = append(entries, schedule.Entry{
			Key:        key,
			Fetch:      id.fetch,
			Place:      id.place,
			Labels:     id.displayLabels,
			Interval:   p.set.cfg.Interval,
			Continuous: true,
		})
	}

	p.set.cfg.Flow.Ledger().Conditions().Replace(condition.InputInvalid, accounting.ConvertFaults(invalid))
	p.clock.Set(entries)
	p.updateDigestLocked(time.Now())
}

// setIdentity replaces the identity of t. Sources with an unchanged name and URL are kept.
func (t *target) setIdentity(id *targetIdentity) {
	sources := make([]*profileSource, len(id.requests))
	for i, r := range id.requests {
		at := slices.IndexFunc(t.sources, func(s *profileSource) bool {
			return s.req.name == r.name && s.req.url == r.url
		})
		if at >= 0 {
			sources[i] = t.sources[at]
		} else {
			sources[i] = &profileSource{}
		}
		sources[i].req = r
	}

	t.id = id
	t.sources = sources
}

// Run scrapes profiles until ctx is done. Then it hands the baselines over to the new owners, waits
// for the profiles in flight, for their full duration unless Config.Drain is shorter, and returns
// nil.
func (p *Pool) Run(ctx context.Context) error {
	p.wg.Attach(ctx)
	p.outbox.Attach(ctx)

	p.clock.Run(ctx)
	close(p.stopping)
	p.handOverAll()

	p.mu.Lock()
	set := p.set
	p.mu.Unlock()
	if set.cfg.Drain > 0 {
		defer time.AfterFunc(set.cfg.Drain, p.cancelRequests).Stop()
	}
	p.wg.Wait()
	p.cancelRequests()

	p.mu.Lock()
	p.closed = true
	p.mu.Unlock()
	p.outbox.Flush() // messages forwarded since handOverAll
	set.client.CloseIdleConnections()
	return nil
}

// serveLocked starts the profiles of one tick. The clock calls it with mu held and waits for it, so
// it must not block.
func (p *Pool) serveLocked(r schedule.Round) {
	p.set.metrics.missed.Add(float64(r.Missed))

	p.driveLocked(func() {
		for _, d := range r.Due {
			if t := p.targets[d.Key]; t != nil {
				p.startSlotLocked(t, d)
			}
		}

		for _, l := range r.Lost {
			if t := p.targets[l.Key]; t != nil && l.Slots == 1 {
				p.markLostLocked(t, l.Owner != "")
				for _, s := range t.sources {
					p.driver.Release(handoverItem{t, s}, l.Slot, l.Owner, false)
				}
			}
		}

		p.driver.Announce(r.Moves)
	})
}

// startSlotLocked starts the profiles of a slot. The caller must hold mu.
func (p *Pool) startSlotLocked(t *target, d schedule.Due) {
	isNew := !t.isOwned
	t.isOwned = true
	scrape := &slotScrape{
		slot:      d.Slot,
		started:   time.Now(),
		requests:  t.id.requests,
		results:   make([]jobResult, len(t.sources)),
		remaining: len(t.sources),
	}

	for i, s := range t.sources {
		if s.req.counters != nil {
			p.driver.Acquire(handoverItem{t, s}, d.Slot, d.From)
		}

		j := &job{
			set:           p.set,
			sink:          p.sink,
			t:             t,
			s:             s,
			req:           s.req,
			scrape:        scrape,
			index:         i,
			key:           d.Key,
			locator:       t.id.locator(),
			slot:          d.Slot,
			late:          d.Late,
			caughtUp:      d.CaughtUp,
			isNew:         isNew,
			started:       scrape.started,
			term:          s.custody.Term(),
			baselineReady: s.baselineReady,
		}

		switch {
		case s.pending >= maxPending:
			p.finishJobLocked(j, jobResult{err: errSinkBlocked, missed: true})
		case !s.busy:
			p.startJobLocked(j)
		case s.next == nil:
			s.next = j
		default:
			p.finishJobLocked(j, jobResult{err: errBusy, missed: true})
		}
	}
}

// maxPending is how many profiles of one source may wait for the receivers.
const maxPending = 2

// startJobLocked starts a job, unless it would overlap the next slot. The caller must hold mu.
func (p *Pool) startJobLocked(j *job) {
	var fits bool
	j.seconds, fits = j.req.fitDuration(j.late, j.set.cfg.Interval)
	if !fits {
		p.finishJobLocked(j, jobResult{err: errTooLate, missed: true})
		return
	}

	j.s.busy = true
	p.wg.Go(func() {
		r := p.runJob(j)

		p.mu.Lock()
		defer p.mu.Unlock()
		p.finishJobLocked(j, r)
		if j.isFetched {
			j.s.pending--
		} else {
			p.releaseSourceLocked(j.s)
		}
	})
}

// markFetched lets the next profile of a source start before the sink has accepted this one, so
// that a slow sink does not delay requests. It has no effect for cumulative profiles, whose deltas
// must be computed in order.
func (p *Pool) markFetched(j *job) {
	if j.req.counters != nil {
		return
	}

	p.mu.Lock()
	defer p.mu.Unlock()
	j.isFetched = true
	j.s.pending++
	p.releaseSourceLocked(j.s)
}

// releaseSourceLocked lets the next profile of a source start. The caller must hold mu.
func (p *Pool) releaseSourceLocked(s *profileSource) {
	s.busy = false
	p.startNextLocked(s)
}

// startNextLocked starts the waiting job, unless it has waited too long. A short wait is normal,
// because a response takes slightly longer than the profile's duration. The caller must hold mu.
func (p *Pool) startNextLocked(s *profileSource) {
	j := s.next
	s.next = nil
	switch {
	case j == nil:
		return
	case time.Since(j.started) > j.set.cfg.Interval/5 || p.isStopping():
		p.finishJobLocked(j, jobResult{err: errBusy, missed: true})
	default:
		j.late += time.Since(j.started)
		j.started = time.Now()
		p.startJobLocked(j)
	}
}

// isStopping reports whether the pool has stopped serving slots.
func (p *Pool) isStopping() bool { return syncs.IsClosed(p.stopping) }
