package scrape

import (
	"sync"
	"time"

	"github.com/divvy-collector/divvy/cluster/handover"
	"github.com/divvy-collector/divvy/cluster/handover/batcher"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/cluster/ownership"
	"github.com/divvy-collector/divvy/cluster/schedule"
	"github.com/divvy-collector/divvy/metrics/scrape/scrapecache"
	"github.com/divvy-collector/divvy/telemetry"
)

// The node that owns a target when a series ends marks that series stale. A move alone causes no
// marker. If a target ends during its move, its handover.Custody decides which node marks the
// series:
//
//	old owner:  scrapes ── first slot that is not ours ── keeps the cache ─── two intervals later: releases it
//	new owner:                     first scrape ──┬─ succeeds: tracks the series from here on
//	                                              └─ fails, or the target is not listed any more:
//	                                                 notifies the old owner, which marks the series
//
// The old owner keeps the scrape cache longer if no other node confirms a scrape (confirm.go).
// Series get no marker if their last owner has left or died before they end, or if the target stops
// exposing them exactly at the move. Such series go stale at the receiver some minutes later.
// Targets that keep their last page get these markers too, except after a crash (last_page.go).

// noState is the handover state of a target. It is empty, because the next page has all series.
type noState struct{}

// A handoverConfig has the resources of a pool that its handovers use.
type handoverConfig struct {
	poolMu *sync.Mutex
	tasks  *taskGroup
	active *activeTargets
	outbox *batcher.Outbox
	walks  chan *scrapecache.Walk

	settings  func() *settings      // returns the current ones; needs poolMu
	sink      func() telemetry.Sink // returns the current one; locks poolMu
	markStale func(staleRequest)    // blocks, and is called without poolMu
}

// handovers moves the targets of a pool to and from other nodes, and performs the steps of their
// custodies. Its state is guarded by poolMu.
type handovers struct {
	handoverConfig

	driver   *ownership.Driver[*target, noState]
	moves    moveTracker
	recheck  recheckTimer
	released map[string][]*target // of the round that is being served, by their new owner
	pages    map[*target]*receivedPage
}

// newHandovers returns the handovers of a pool. recheck is the function of their recheckTimer.
func newHandovers(cfg handoverConfig, recheck func()) *handovers {
	h := &handovers{
		handoverConfig: cfg,
		recheck:        recheckTimer{recheck: recheck},
		released:       map[string][]*target{},
		pages:          map[*target]*receivedPage{},
	}

	set := cfg.settings()
	h.driver = ownership.NewDriver(ownership.Config[noState]{
		Self:    set.cfg.Self,
		Reaches: set.cfg.Reaches,
		Timeout: holdTime,
		Send:    cfg.outbox.Send,
	}, describeTarget, h.applyLocked)

	h.moves = moveTracker{
		driver:   h.driver,
		outbox:   cfg.outbox,
		recheck:  &h.recheck,
		settings: cfg.settings,
		overdue:  map[*target]struct{}{},
	}
	return h
}

// describeTarget returns t as an item of the driver.
func describeTarget(t *target) ownership.Item[noState] {
	return ownership.Item[noState]{
		Custody:  &t.custody,
		Locator:  t.id.locator(),
		Interval: t.id.Interval,
		IsLocal:  t.id.localNode != "",
	}
}

// driveLocked calls f, which uses the driver, and then starts the work that f has caused. The
// caller must hold poolMu.
func (h *handovers) driveLocked(f func()) {
	set := h.settings()
	h.driver.Observe(time.Now(), set.cfg.View.Load())
	f()

	expired := h.driver.Advance()
	set.metrics.holdsExpired.Add(float64(expired))
	if at := h.driver.Next(); !at.IsZero() {
		h.recheck.arm(at)
	}

	h.finishReleasedLocked()
}

// acquireLocked records that this node owns a slot of t, and reports whether the slot is to be
// scraped. The caller must hold poolMu.
func (h *handovers) acquireLocked(t *target, d schedule.Due) bool {
	former := d.From
	if t.move != nil {
		if t.isGone() {
			h.moves.checkMove(t, d.Slot, "")
			return false
		}

		if len(t.move.open) == 0 {
			former = "" // no other node has scraped the target, so no samples are on their way
		}
		h.moves.clearMove(t)
	}

	return h.driver.Acquire(t, d.Slot, former)
}

// receiveLocked handles a message about t. The caller must hold poolMu.
func (h *handovers) receiveLocked(t *target, from string, m handover.Message) {
	switch {
	case m.Kind == handover.Query, m.Kind == handover.Scheduled: // for the Commons and the clock
	case m.Kind == handover.Unserved:
		t.receiveUnserved(from, m.Slot)
	case m.Kind == handover.Copied:
		h.receivePageLocked(t, m)
	case !h.driver.Validate(t, from, m):
	case m.Kind == handover.Given:
		_, _ = h.driver.Receive(t, m) // there is no state that could be invalid
	default:
		h.moves.receiveResult(t, from, m)
	}
}

// applyLocked performs a step of the custody of t. The caller must hold poolMu.
func (h *handovers) applyLocked(t *target, s handover.Step[noState]) {
	if s.Do == handover.Serve {
		return
	}
	h.endHoldLocked(t)

	req := staleRequest{set: h.settings(), t: t, id: t.id, at: s.At.UnixMilli()}
	switch s.Do {
	case handover.Wait:
		t.hold = &scrapecache.Hold{}
	case handover.Finish:
		t.returned = true
		if s.Peer != "" {
			h.released[s.Peer] = append(h.released[s.Peer], t)
		}
	case handover.Send:
		h.sendPageLocked(t, s.Peer, t.lastPage.page, s.At)
		t.lastPage = keptPage{}
	case handover.Mark:
		// The markers are a task of the target, so they follow its scrapes in flight.
		h.tasks.enqueueLocked(t, func() { h.markStale(req) })
	case handover.End:
		req.reports = true
		req.twins = h.active.findTwins(t, t.id.Labels)
		h.tasks.enqueueLocked(t, func() { h.markStale(req) })
	case handover.Disown, handover.Forget:
		h.tasks.enqueueLocked(t, t.releaseCache)
	}

	if t.custody.Stage() != handover.Away {
		return
	}
	t.lastPage = keptPage{}
	h.moves.clearMove(t)
	if t.isGone() {
		h.deleteLocked(t)
	}
}

// deleteLocked removes t from the pool. The caller must hold poolMu.
func (h *handovers) deleteLocked(t *target) {
	h.moves.clearMove(t)
	h.active.delete(t)
}

// reportScrapeLocked adds a scrape to the history of its target and responds to the queries that
// waited for it. After a move it reports the first result to the previous owner. The caller must
// hold poolMu.
func (h *handovers) reportScrapeLocked(j *job, r *scrapecache.Result) {
	t := j.t
	if r.Kept {
		t.lastPage = j.lastPage
		h.comparePagesLocked(t)

		failed := r.Ended && !j.unconfirmed // the former owner has to mark the series
		t.history.recordScrape(j.slot, j.returned, failed)

		if t.custody.Answer(j.previousOwner) {
			kind := handover.Answered
			if failed {
				kind = handover.Failed
			}
			h.outbox.Send(j.previousOwner, handover.Message{Kind: kind, Key: j.id.key, Slot: j.slot})
		}
	}

	if len(t.queries) > 0 && h.active.byKey[t.id.key] == t {
		t.answerDeferredQueries(h.outbox)
	}
	t.queries = nil
}

// stopLocked stops the timer and ends all holds. The caller must hold poolMu.
func (h *handovers) stopLocked() {
	h.recheck.stop()
	h.expireHoldsLocked()
}

// markRemovedStale writes the outstanding staleness markers of removed targets at shutdown, because
// no later owner has their series.
func (h *handovers) markRemovedStale() {
	h.poolMu.Lock()
	defer h.poolMu.Unlock()

	now := time.Now()
	for _, t := range h.active.byKey {
		step := t.custody.Close(now)
		isUnserved := t.move != nil && t.move.unserved
		if step.Do == handover.Nothing && t.isGone() && isUnserved {
			step = t.custody.Answered(now, handover.Vanished)
		}
		h.driver.Apply(t, step)
	}
}

// isNextOwner reports whether this node owns the next slot of a shared target and another node
// owned the previous one. This node must then report the target's removal too.
func (s *settings) isNextOwner(locator owner.Locator, interval time.Duration, now time.Time) bool {
	view := s.cfg.View.Load()
	next := owner.NextSlot(locator.Key, interval, now)
	newOwner, hasOwner := view.OwnerOf(locator, next)
	former, hadOwner := view.OwnerOf(locator, next.Add(-interval))

	ownsNext := hasOwner && isSelf(newOwner, s.cfg.Self)
	hadOtherOwner := hadOwner && former.Name != s.cfg.Self
	return ownsNext && hadOtherOwner
}

// isSelf reports whether m is this process, whose name in the View is self.
func isSelf(m owner.Member, self string) bool { return m.Name == self && !m.Peer }
