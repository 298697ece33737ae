package scrape

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/divvy-collector/divvy/base/syncs"
	"github.com/divvy-collector/divvy/cluster/handover"
	"github.com/divvy-collector/divvy/cluster/schedule"
	"github.com/divvy-collector/divvy/metrics/scrape/scrapecache"
	"github.com/divvy-collector/divvy/telemetry/duplicates"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// A target is the state of an active target; see activeTargets.
type target struct {
	// Guarded by the pool's mu:
	id             *identity
	activated      time.Time
	lastRemoved    time.Time // of an earlier target with the same URL; it never changes
	custody        handover.Custody[noState]
	served         time.Time         // the last slot that was served here
	returned       bool              // slots since then were another node's
	isAdded        bool              // see scrapecache.Visit.IsAdded
	hold           *scrapecache.Hold // holds back scraped samples; may be nil
	pendingScrapes int               // running or waiting
	lastTask       chan struct{}     // closed when the latest task is done; nil: there was none
	failed         int64             // when a scrape failed last, Unix ns; 0: never
	unusual        *identity         // the identity that package fetch cannot scrape, if any

	move      *pendingMove    // nil: the target has not moved, or the move is confirmed
	confirmed bool            // another node has scraped the target since this node last did
	history   scrapeHistory   // of the scrapes on this node
	queries   []deferredQuery // that wait for the scrape in flight

	size        int    // size of the last body on the wire, in bytes
	contentType string // of the last body
	lane        lane
	backoff     *requestBackoff
	lastPage    keptPage

	taskEndedAt atomic.Int64 // end of the latest task, Unix ns; the task has appended its samples by then

	mu    sync.Mutex // held while a page is processed; guards cache
	cache scrapecache.Cache

	fingerprints atomic.Pointer[[]duplicates.Fingerprint] // see loadFingerprints

	statusMu  sync.Mutex // guards the fields below
	lastStart time.Time  // start of the last scrape; zero: never
	recent    status.Past
	cause     string // of the last scrape: see status.Target
	isTimed   bool   // likewise

	loggedRejection bool // rejected samples were logged
}

// isGone reports whether discovery has removed t. The caller must hold the pool's mu.
func (t *target) isGone() bool { return !t.custody.Gone().IsZero() }

// isDone reports whether all tasks of t are done. The caller must hold the pool's mu.
func (t *target) isDone() bool {
	if t.lastTask == nil {
		return true
	}
	return syncs.IsClosed(t.lastTask)
}

// finishTask records the end of a task and closes its channel.
func (t *target) finishTask(done chan struct{}) {
	t.taskEndedAt.Store(time.Now().UnixNano())
	close(done)
}

// releaseCache releases the scrape cache without marking any series stale. It waits for a scrape in
// flight.
func (t *target) releaseCache() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.cache.Forget()
}

// isIdle reports whether t has neither a pending scrape nor another task. The caller must hold the
// pool's mu.
func (t *target) isIdle() bool { return t.pendingScrapes == 0 && t.isDone() }

// beginScrape records that a slot is served here. The caller must hold the pool's mu.
func (t *target) beginScrape(slot time.Time) {
	t.pendingScrapes++
	t.served = slot
	t.returned = false
	t.confirmed = false
}

// endScrape keeps the results of a job that the next scrape needs. The caller must hold the pool's
// mu.
func (t *target) endScrape(j *job, err error) {
	t.pendingScrapes--
	if err != nil {
		t.failed = time.Now().UnixNano()
	}

	t.isAdded = j.isAdded && err != nil
	t.size = j.size
	t.contentType = j.contentType
	t.lane = j.lane
	t.backoff = t.backoff.nextState(err)
}

// isObsolete reports whether t was removed and either has no series to mark, here or elsewhere, or
// has had no slot reported for a long time. The caller must hold the pool's mu.
func (t *target) isObsolete(set *settings, now time.Time) bool {
	if !t.isGone() {
		return false
	}

	if t.custody.Stage() == handover.Away {
		mustReportRemoval := t.id.localNode == "" && set.isNextOwner(t.id.locator(), t.id.Interval, now)
		if !mustReportRemoval {
			return true
		}
	}

	isSilent := now.Sub(t.custody.Gone()) > 2*schedule.MaxLost*t.id.Interval
	return isSilent && t.pendingScrapes == 0
}

// releaseTargets releases the series of targets without marking them stale. It waits for their
// scrapes in flight.
func releaseTargets(targets []*target) {
	for _, t := range targets {
		t.releaseCache()
	}
}
