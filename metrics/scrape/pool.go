package scrape

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/cluster/handover"
	"github.com/divvy-collector/divvy/cluster/handover/batcher"
	"github.com/divvy-collector/divvy/cluster/schedule"
	"github.com/divvy-collector/divvy/metrics/scrape/scrapecache"
	"github.com/divvy-collector/divvy/telemetry"
)

// A Pool scrapes a set of targets, each at its slots, into a sink. It is safe for concurrent use.
//
// mu guards the state that comes from configuration and discovery. A scrape copies that state into
// a job when it starts, and then needs only the target's mutex. No code waits for a sink or the
// network while holding mu.
type Pool struct {
	commons   *Commons
	clock     *schedule.Clock
	outbox    *batcher.Outbox
	tasks     taskGroup
	scraper   *scraper
	handovers *handovers

	mu         sync.Mutex
	set        *settings
	sink       telemetry.Sink
	inventory  inventory
	active     activeTargets
	hasStarted bool
	closing    bool // messages are ignored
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

	commons := cfg.Commons
	if commons == nil {
		commons, err = NewCommons(cfg.Registry, "")
		if err != nil {
			return nil, err
		}
	}
	set.useCommons(commons)

	p := assemblePool(set, commons)
	commons.addPool(p)
	return p, nil
}

// assemblePool returns a pool whose parts are connected.
func assemblePool(set *settings, commons *Commons) *Pool {
	p := &Pool{
		commons:   commons,
		outbox:    commons.ensureOutbox(set.cfg.SendMessage),
		set:       set,
		sink:      telemetry.Fanout(nil),
		inventory: newInventory(),
		active:    newActiveTargets(&commons.deleted),
	}

	p.scraper = &scraper{
		createdAt: time.Now(),
		tasks:     &p.tasks,
		commons:   commons,
		finish:    p.finishScrape,
		poolMu:    &p.mu,
	}

	p.handovers = newHandovers(handoverConfig{
		poolMu:    &p.mu,
		tasks:     &p.tasks,
		active:    &p.active,
		outbox:    p.outbox,
		walks:     commons.walks,
		settings:  func() *settings { return p.set },
		sink:      p.currentSink,
		markStale: func(req staleRequest) { commons.markStale(p, req) },
	}, p.checkOverdue)

	p.clock = schedule.New(schedule.Config{
		Self:  set.cfg.Self,
		View:  set.cfg.View,
		Lease: set.cfg.Lease,
		Log:   set.cfg.Log,
		Serve: p.serveLocked,
		Lock:  &p.mu,
	})
	return p
}

// Update replaces the configuration, except for Self, Log, Registry, Commons, Dial, SendMessage and
// Reaches. After an error the pool is unchanged.
func (p *Pool) Update(cfg Config) error {
	var removed []*target
	defer func() { releaseTargets(removed) }() // once mu is free
	p.mu.Lock()
	defer p.mu.Unlock()

	before := p.set
	cfg.keepFixedFields(&before.cfg)
	set, err := newSettings(cfg, before)
	if err != nil {
		before.metrics.reloadsFailed.Inc()
		return err
	}
	before.metrics.reloads.Inc()

	p.set = set
	p.inventory.resetSummaries()
	p.clock.Follow(cfg.View, cfg.Lease)

	if set.client != before.client {
		before.client.CloseIdleConnections()
	}
	if set.jobLabel != before.jobLabel {
		p.inventory.deleteMetrics(before)
	}
	if set.failures != before.failures {
		before.failures.close()
	}

	removed = p.syncLocked()
	return nil
}

// SetSink replaces the sink for future scrapes. Only renamed series are marked stale: see package telemetry.
func (p *Pool) SetSink(s telemetry.Sink) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.sink = s
}

func (p *Pool) currentSink() telemetry.Sink {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.sink
}

// Run scrapes until ctx is done. It then finishes the scrapes in flight, within their timeout, and
// waits up to holdTime for their delivery in order to notify the new owners. Finally it releases
// all series, and marks those stale that no other pool continues. It returns nil.
func (p *Pool) Run(ctx context.Context) error {
	p.mu.Lock()
	p.hasStarted = true
	p.mu.Unlock()

	p.tasks.Attach(ctx)
	p.scraper.loop.Attach(ctx)
	p.outbox.Attach(ctx)

	p.clock.Run(ctx)

	p.mu.Lock()
	p.closing = true // no new work may start after tasks.Wait
	p.handovers.stopLocked()
	p.mu.Unlock()
	p.tasks.Wait()

	p.handovers.markRemovedStale()
	p.handovers.endServed()
	p.handovers.handOverAll()

	p.releaseResources()
	return nil
}

// releaseResources releases the series, the connections and the failure log of a stopped pool.
func (p *Pool) releaseResources() {
	p.mu.Lock()
	all := slices.Collect(maps.Values(p.active.byKey))
	set := p.set
	p.inventory.uncountTargets(set)
	p.mu.Unlock()

	p.scraper.replaceTLS(nil)
	p.commons.removePool(p)

	releaseTargets(all)
	set.client.CloseIdleConnections()
	set.failures.close()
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
			if t := p.active.byKey[l.Key]; t != nil {
				p.handovers.moves.handleLostSlot(t, l)
			}
		}

		p.handovers.driver.Announce(r.Moves)
	})

	p.active.deactivateIdle(time.Now())
}

// maxPendingScrapes is the number of running and waiting scrapes that a target may have. Further
// slots are skipped.
const maxPendingScrapes = 2

// serveSlotLocked serves a slot of t. The caller must hold mu.
func (p *Pool) serveSlotLocked(t *target, d schedule.Due) {
	unconfirmed := t.move != nil // acquireLocked ends the move
	if !p.handovers.acquireLocked(t, d) {
		return
	}

	if t.pendingScrapes == maxPendingScrapes {
		p.set.metrics.slotsMissed.Inc()
		p.set.log.Warn("scrape skipped: the previous one of this target is still running", "target", t.id.Shown)
		return
	}

	backoffErr := t.backoff.skipSlot(p.set.cfg.Memory)
	j := newJob(t, d)
	j.set = p.set
	j.sink = p.sink
	j.err = cmp.Or(p.inventory.limitErr, backoffErr, j.checkQuarantineLocked(d))
	j.unconfirmed = unconfirmed
	p.scraper.startLocked(j)
}

// finishScrape counts the slot of a scrape and records its result.
func (p *Pool) finishScrape(j *job, r scrapecache.Result) {
	j.set.countSlot(j, &r)

	p.mu.Lock()
	defer p.mu.Unlock()
	j.t.endScrape(j, r.Err)
	p.handovers.reportScrapeLocked(j, &r)
}

// ReceiveMessage handles messages from another node's pool of the same name. It returns at once.
func (p *Pool) ReceiveMessage(from string, payload []byte) {
	p.mu.Lock()
	log := p.set.log
	closing := p.closing
	p.mu.Unlock()
	if closing {
		return
	}

	messages := batcher.Decode(log, from, payload)
	p.clock.Align(handover.FindScheduled(messages))
	p.handleMessages(from, messages)
	p.commons.answerQueries(from, messages)
}

// handleMessages handles messages, some of which may be about the targets of other pools. A pool
// that is stopping ignores them, because Run waits only for work that began before.
func (p *Pool) handleMessages(from string, messages []handover.Message) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closing {
		return
	}

	p.driveLocked(func() {
		for _, m := range messages {
			if m.Kind == handover.Given || m.Kind == handover.Copied { // they may come before the first slot here
				p.activateLocked(m.Key)
			}
			if t := p.active.byKey[m.Key]; t != nil {
				p.handovers.receiveLocked(t, from, m)
			}
		}
	})
}

// checkOverdue advances the handovers when their recheckTimer fires.
func (p *Pool) checkOverdue() {
	defer p.tasks.Supervisor().Recover()
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closing {
		return
	}

	p.handovers.recheck.markFired()
	p.driveLocked(p.handovers.moves.checkOverdue)
	p.driveLocked(p.handovers.checkPagesLocked)
}

// driveLocked is like handovers.driveLocked, and then passes the deleted targets to the clock. The
// caller must hold mu.
func (p *Pool) driveLocked(f func()) {
	p.handovers.driveLocked(f)
	p.scheduleLocked(nil)
}
