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
	"github.com/divvy-collector/divvy/internal/fleet/ownership"
	"github.com/divvy-collector/divvy/internal/runtime/supervise"
	"github.com/divvy-collector/divvy/internal/telemetry/targetlist"
	"github.com/divvy-collector/divvy/metrics/scrape/fetch"
	"github.com/divvy-collector/divvy/metrics/scrape/walk"
	"github.com/divvy-collector/divvy/telemetry"
)

// A Pool scrapes a set of targets, each at its slots, into a sink. It is safe for concurrent use.
//
// mu guards the state that comes from configuration and discovery. A scrape copies that state into
// a job when it starts, and then needs only the target's mutex. No code waits for a sink or the
// network while holding mu.
type Pool struct {
	createdAt time.Time
	clock     *schedule.Clock
	walks     chan *walk.Walk // as many as there are processors
	loop      *fetch.Loop
	tls       atomic.Pointer[tls.Config] // of its connections in loop
	wg        supervise.Group
	outbox    *post.Outbox
	commons   *Commons

	mu             sync.Mutex
	set            *settings
	sink           telemetry.Sink
	discovered     []telemetry.Target
	foreign        []owner.Key                     // keys of discovered on nodes of other software; empty: the same keys
	summaries      targetlist.Memo[*targetSummary] // of discovered, under set
	list           *targetList                     // of discovered
	spare          *targetList                     // becomes the next list
	targets        map[owner.Key]*target           // active targets, including removed ones until their series are marked
	swept          time.Time                       // when idle targets were last deactivated
	byLabels       map[uint64][]*target            // the listed ones of targets, by the hash of their labels; nil: not made yet
	targetLimitErr error                           // fails all scrapes while target_limit is exceeded
	census         census                          // of list
	invalid        invalidTargets                  // of discovered
	counted        int                             // targets in the metrics
	closing        bool                            // messages are ignored
	renewed        time.Time                       // when Renew was called last
	unsent         []*job                          // jobs that wait for their credentials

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
		createdAt: time.Now(),
		set:       set, sink: telemetry.Fanout(nil), targets: map[owner.Key]*target{}, overdue: map[*target]struct{}{},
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

// sharedSlotRate returns the slots per second of all targets, or 0 if no other node could serve
// them or this node's list may be partial. Nodes with the same targets return the same number,
// which can be compared with the sum of their served slots.
func (p *Pool) sharedSlotRate() (perSecond float64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	view, now := p.set.cfg.View.Load(), time.Now().Round(0)
	if view.Size(now) < 2 || p.census.isPartial && view.SharesDiscovery(now) {
		return 0
	}
	return p.census.slotRate
}

// Update replaces the configuration, except for Self, Log, Registry, Commons, Dial, SendMessage and
// Reaches. After an error the pool is unchanged.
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

// SetSink replaces the sink for future scrapes. Series are not marked stale in the old sink.
func (p *Pool) SetSink(s telemetry.Sink) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.sink = s
}

// Run scrapes until ctx is done. It then finishes the scrapes in flight, within their timeout, and
// waits up to holdTime for their delivery in order to notify the new owners. Finally it releases
// all series, and marks only the series of removed targets stale. It returns nil.
func (p *Pool) Run(ctx context.Context) error {
	p.wg.Attach(ctx)
	p.loop.Attach(ctx)
	p.outbox.Attach(ctx)
	p.clock.Run(ctx)
	p.mu.Lock()
	p.closing = true // no new work may start after wg.Wait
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

// serveLocked starts the scrapes of one tick. The clock calls it with mu held and waits for it, so
// it must not block.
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

// serveSlotLocked serves a slot of t. The caller must hold mu.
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

// maxPendingScrapes is the number of running and waiting scrapes that a target may have. Further
// slots are skipped.
const maxPendingScrapes = 2

// startScrapeLocked starts a scrape; see job for unconfirmed. The caller must hold mu.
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
	j.isNew = t.served.IsZero() && d.From == "" && !d.CaughtUp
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

// enqueueTaskLocked runs work in a goroutine, after all earlier tasks of t. Two slots that are due
// together after a delay are thus served in order, which a mutex would not guarantee. The caller
// must hold mu.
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
