package scrape

import (
	"cmp"
	"context"
	"crypto/tls"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/divvy-collector/divvy/fleet/handover/post"
	"github.com/divvy-collector/divvy/fleet/owner"
	"github.com/divvy-collector/divvy/fleet/schedule"
	"github.com/divvy-collector/divvy/internal/ownership"
	"github.com/divvy-collector/divvy/internal/supervise"
	"github.com/divvy-collector/divvy/internal/targetlist"
	"github.com/divvy-collector/divvy/metrics/scrape/fetch"
	"github.com/divvy-collector/divvy/metrics/scrape/walk"
	"github.com/divvy-collector/divvy/telemetry"
)

// A Pool scrapes a set of targets, each at its slots, into a sink. Any number
// of goroutines may use it.
//
// mu guards what configuration and discovery decide. A scrape takes a copy of
// that when it begins, as a job, and then needs the target's own mutex only; no
// sink and no network is waited for under mu.
type Pool struct {
	clock   *schedule.Clock
	walks   chan *walk.Walk // as many as there are processors
	loop    *fetch.Loop
	tls     atomic.Pointer[tls.Config] // of its connections in loop
	wg      supervise.Group
	outbox  *post.Outbox
	commons *Commons

	mu             sync.Mutex
	set            *settings
	sink           telemetry.Sink
	discovered     []telemetry.Target
	foreign        []owner.Key                     // by which nodes of other software know found; empty: by their keys
	summaries      targetlist.Memo[*targetSummary] // of found, under set
	list           *targetList                     // of found
	spare          *targetList                     // becomes the next list
	targets        map[owner.Key]*target           // the active ones, with those that are gone until their series are marked
	swept          time.Time                       // when idle targets were last deactivated
	byLabels       map[uint64][]*target            // the listed ones of targets, by the hash of their labels; nil: not made yet
	targetLimitErr error                           // why nothing is scraped: there are more targets than allowed
	census         census                          // of list
	invalid        invalidTargets                  // of found
	counted        int                             // targets in the metrics
	closing        bool                            // notes come too late
	renewed        time.Time                       // when Renew was called last
	unsent         []*job                          // they wait for their credentials

	// Of handovers:
	driver    *ownership.Driver[*target, noState]
	overdue   map[*target]struct{} // pending moves whose slots the clock no longer reports
	recheck   *time.Timer          // calls checkOverdue; nil: it was never needed
	recheckAt time.Time            // zero: recheck is not armed
	released  []*target            // of the round that is being served
	deleted   []owner.Key          // of deleted targets that the clock still has
}

// New returns a pool without targets and with a sink that drops everything.
// It fails if cfg is invalid or its metrics cannot be registered.
func New(cfg Config) (*Pool, error) {
	cfg.applyDeprecated()
	if cfg.Log == nil {
		cfg.Log = slog.New(slog.DiscardHandler)
	}
	set, err := newSettings(cfg, nil)
	if err != nil {
		return nil, err
	}
	commons := cfg.Commons
	if commons == nil {
		if commons, err = NewCommons(cfg.Registry, ""); err != nil {
			return nil, err
		}
	}
	set.useCommons(commons)
	p := &Pool{
		set: set, sink: telemetry.Fanout(nil), targets: map[owner.Key]*target{}, overdue: map[*target]struct{}{},
		commons: commons, walks: commons.walks, list: &targetList{}, spare: &targetList{},
	}
	p.driver = p.newDriver(cfg)
	p.clock = schedule.New(schedule.Config{Self: cfg.Self, View: cfg.View, Lease: cfg.Lease, Log: cfg.Log, Serve: p.serveLocked, Lock: &p.mu})
	commons.addPool(p)
	return p, nil
}

// countOwned counts the targets whose slots are ours now.
func (p *Pool) countOwned() float64 {
	p.mu.Lock()
	l, view, self := p.list.pin(), p.set.cfg.View.Load(), p.set.cfg.Self
	p.mu.Unlock()
	defer l.unpin()
	n, now := 0, time.Now().Round(0)
	for _, e := range l.entries {
		if m, ok := view.OwnerOf(e.spot(), now); e.isLocal || ok && m.Name == self && !m.Peer {
			n++
		}
	}
	return float64(n)
}

// sharedSlotRate returns the slots per second of all targets, or 0 if no other node
// could serve them or this node may know only some. Nodes with the same targets come to the same number, so what
// they have served together can be held against it.
func (p *Pool) sharedSlotRate() (perSecond float64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	view, now := p.set.cfg.View.Load(), time.Now().Round(0)
	if view.Size(now) < 2 || p.census.isPartial && view.SharesDiscovery(now) {
		return 0
	}
	return p.census.slotRate
}

// Update replaces the configuration, but for Self, Log, Registry, Commons, Dial,
// Tell and Reaches, which stay. On an error nothing has changed.
func (p *Pool) Update(cfg Config) error {
	var removed []*target
	defer func() { releaseTargets(removed) }() // once mu is free
	p.mu.Lock()
	defer p.mu.Unlock()
	before := p.set
	m := before.metrics
	cfg.Self, cfg.Log = before.cfg.Self, before.cfg.Log
	cfg.Registry, cfg.Dial, cfg.SendMessage, cfg.Reaches = before.cfg.Registry, before.cfg.Dial, before.cfg.SendMessage, before.cfg.Reaches
	set, err := newSettings(cfg, before)
	if err != nil {
		m.reloadsFailed.Inc()
		return err
	}
	m.reloads.Inc()
	p.set, p.summaries = set, targetlist.Memo[*targetSummary]{}
	p.clock.Follow(cfg.View, cfg.Lease)
	if set.client != before.client {
		before.client.CloseIdleConnections()
	}
	if set.jobLabel != before.jobLabel {
		m.deleteJob(before.jobLabel)
		p.counted = 0
	}
	if set.failures != before.failures {
		before.failures.close()
	}
	removed = p.syncLocked()
	return nil
}

// SetSink replaces the sink of scrapes that begin from now on. Series are not
// marked as ended in the old one.
func (p *Pool) SetSink(s telemetry.Sink) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.sink = s
}

// Run scrapes until ctx is done. Then it finishes the scrapes in flight, at
// most a timeout later, tells new owners that they are delivered, or that for
// holdTime at most, gives all series back to the sink without marking them as
// ended, but for those of targets that are gone, and returns nil.
func (p *Pool) Run(ctx context.Context) error {
	p.wg.Attach(ctx)
	p.loop.Attach(ctx)
	p.outbox.Attach(ctx)
	p.clock.Run(ctx)
	p.mu.Lock()
	p.closing = true // nothing begins that wg does not know
	if p.recheck != nil {
		p.recheck.Stop()
	}
	p.expireHoldsLocked()
	p.mu.Unlock()
	p.wg.Wait()
	p.markRemovedStale()
	p.handOverAll()
	p.mu.Lock()
	all, set := slices.Collect(maps.Values(p.targets)), p.set
	set.metrics.poolTargets.WithLabelValues(set.jobLabel).Sub(float64(p.counted))
	p.counted = 0
	p.mu.Unlock()
	p.replaceTLS(nil)
	p.commons.removePool(p)
	releaseTargets(all)
	set.client.CloseIdleConnections()
	set.failures.close()
	return nil
}

// serveLocked starts the scrapes of one tick. The clock calls it with mu, and does not tick
// on before it returns; so it only starts things.
func (p *Pool) serveLocked(r schedule.Round) {
	p.set.metrics.slotsMissed.Add(float64(r.Missed))
	p.driveLocked(func() {
		for _, d := range r.Due {
			if t := p.activateLocked(d.Key); t != nil {
				p.serveSlotLocked(t, d)
			}
		}
		for _, l := range r.Lost {
			if t := p.targets[l.Key]; t != nil {
				p.handleLostSlotLocked(t, l)
			}
		}
		p.driver.Announce(r.Moves)
	})
	p.deactivateLocked(time.Now())
}

// serveSlotLocked serves a slot of t. It needs mu.
func (p *Pool) serveSlotLocked(t *target, d schedule.Due) {
	former, unconfirmed := d.From, t.move != nil
	if unconfirmed {
		if t.isGone() {
			p.checkMoveLocked(t, d.Slot, "")
			return
		}
		if len(t.move.open) == 0 {
			former = "" // no other node has scraped the target, so no samples are on their way
		}
		p.clearMoveLocked(t)
	}
	if p.driver.Acquire(t, d.Slot, former) {
		p.startScrapeLocked(t, d, unconfirmed)
	}
}

// maxPendingScrapes is how many scrapes of one target may be in flight or wait for the
// one before. A slot that finds more is left out.
const maxPendingScrapes = 2

// startScrapeLocked starts a scrape; see job for unconfirmed. It needs mu.
func (p *Pool) startScrapeLocked(t *target, d schedule.Due, unconfirmed bool) {
	if t.pendingScrapes == maxPendingScrapes {
		p.set.metrics.slotsMissed.Inc()
		p.set.log.Warn("scrape skipped: the previous one of this target is still running", "target", t.id.Shown)
		return
	}
	now := time.Now()
	j := &job{
		set: p.set, sink: p.sink, t: t, id: t.id, slot: d.Slot, late: d.Late, caughtUp: d.CaughtUp,
		previousOwner: t.custody.Former(), returned: t.returned, scheduledAt: now, start: now, err: cmp.Or(p.targetLimitErr, t.backoff.skipSlot()), hold: t.hold,
		size: t.size, contentType: t.contentType, connCutoff: p.connCutoffLocked(t, now), unconfirmed: unconfirmed,
	}
	j.renew = !t.served.IsZero() && !j.connCutoff.Before(t.served)
	idle := t.pendingScrapes == 0 && t.isDone()
	t.pendingScrapes++
	t.returned, t.confirmed, t.served = false, false, d.Slot
	switch canFetch := j.err == nil && p.set.credentials != nil && t.id.addr != "" && t.unusual != t.id; {
	case canFetch && idle:
		p.requestLocked(j)
	case canFetch && j.id.usesTLS():
		p.requestLaterLocked(j)
	default:
		p.enqueueTaskLocked(t, func() {
			j.start = time.Now()
			p.finishScrape(j, p.scrapeWithNetHTTP(j))
		})
	}
}

// enqueueTaskLocked does work for t in a goroutine, after all that was begun for t
// before: two slots that come at once, after a delay, are served in their
// order, which a mutex alone does not promise. It needs mu.
func (p *Pool) enqueueTaskLocked(t *target, work func()) {
	before, done := t.lastTask, make(chan struct{})
	t.lastTask = done
	p.wg.Go(func() {
		defer t.finishTask(done)
		if before != nil {
			<-before
		}
		work()
	})
}
