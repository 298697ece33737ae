package scrape

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/cluster/quarantine"
	"github.com/divvy-collector/divvy/cluster/schedule"
	"github.com/divvy-collector/divvy/metrics/scrape/scrapecache"
	"github.com/divvy-collector/divvy/telemetry"
)

var errOverdue = errors.New("scrape discarded: this process was suspended while it ran")

// maxTolerance is how late a scrape may begin and still carry the time of its
// slot; a hundredth of the interval where that is less. Equal distances
// between samples compress better. A later scrape carries its actual time.
const maxTolerance = 2 * time.Millisecond

// A job is one scrape of one target.
type job struct {
	set         *settings
	sink        telemetry.Sink
	t           *target
	id          *identity
	slot        time.Time
	late        time.Duration // of the clock's call
	scheduledAt time.Time     // when the clock called, by the monotonic clock
	start       time.Time     // when the scrape began
	queued      time.Duration // see fetch.Request.Queued
	taskDone    chan struct{} // the target's lastTask while package fetch has the request

	size        int    // body size on the wire, in bytes; initially that of the previous scrape
	contentType string // likewise for the content type
	lane        lane   // in which the page is parsed; afterwards that for the next page
	err         error  // why there is no page
	lastPage    keptPage

	watch *quarantine.Watch // nil: the response is not watched

	connCutoff time.Time // an older connection is not used; zero: any is
	renew      bool      // net/http may have a connection from before connCutoff

	isNew         bool              // the target was just discovered, and has not moved here
	isAdded       bool              // see scrapecache.Visit.IsAdded
	caughtUp      bool              // the slot became ours after it had passed
	previousOwner string            // live node that scraped the target before this one; empty: none
	hold          *scrapecache.Hold // holds back the appended samples; may be nil
	returned      bool              // other nodes have scraped the target since this node last did

	// The target returns from a move that no node confirmed. This node then marks
	// the series that have ended, and the former owner does not.
	unconfirmed bool
}

// newJob returns the job for a slot of t, without its settings and its sink. The caller must hold
// the pool's mu.
func newJob(t *target, d schedule.Due) *job {
	now := time.Now()
	return &job{
		t:             t,
		id:            t.id,
		slot:          d.Slot,
		late:          d.Late,
		scheduledAt:   now,
		start:         now,
		size:          t.size,
		contentType:   t.contentType,
		lane:          t.lane,
		isNew:         t.served.IsZero() && d.From == "" && !d.CaughtUp,
		isAdded:       t.isAdded && d.From == "",
		caughtUp:      d.CaughtUp,
		previousOwner: t.custody.Former(),
		hold:          t.hold,
		returned:      t.returned,
	}
}

// timestamp returns the time of the samples of a scrape that begins at start.
func (j *job) timestamp(start time.Time) time.Time {
	late := j.late + start.Sub(j.scheduledAt)
	if late <= min(maxTolerance, j.id.Interval/100) {
		return j.slot
	}
	return j.slot.Add(late)
}

// annotateError returns j.err, with the value of scrape_timeout added to a timeout.
func (j *job) annotateError() error {
	if errors.Is(j.err, context.DeadlineExceeded) {
		return fmt.Errorf("%w (scrape_timeout: %s)", j.err, j.id.Timeout)
	}
	return j.err
}

// gracePeriod is how long after its timeout a scrape may end and still be appended.
const gracePeriod = time.Second

// takeoverTime is about the shortest pause in which peers find a node dead.
const takeoverTime = 2500 * time.Millisecond

// checkOverdue returns an error if a scrape has taken so long that the process must have been
// suspended, and its result cannot be used. A timeout then does not reflect the state of the target, and
// a page is only late unless another node may have taken over.
func (j *job) checkOverdue() error {
	now := time.Now()
	wall := now.Round(0).Sub(j.scheduledAt.Round(0)) // advances while the machine sleeps
	isOverdue := max(wall, now.Sub(j.scheduledAt)) > j.queued+j.id.Timeout+gracePeriod

	if j.isOvertaken(now) {
		return errOverdue
	}

	view := j.set.cfg.View.Load()
	if !isOverdue || len(view.Members()) <= 1 {
		return nil
	}

	hasKeptWindow := slices.ContainsFunc(view.Members(), func(m owner.Member) bool {
		return m.Name == j.set.cfg.Self && !m.Peer && m.Serves(j.slot) && m.Serves(now)
	})

	// Right after a pause, the View does not show yet whether the window has ended.
	lease := j.set.cfg.Lease
	mayBeFoundDead := lease.Lapsed(now) && now.Sub(lease.Served()) > takeoverTime

	if errors.Is(j.err, context.DeadlineExceeded) || mayBeFoundDead || !hasKeptWindow {
		return errOverdue
	}
	return nil
}

// isOvertaken reports whether the target has moved, and the scrape is too late to precede those of the new
// owner. A strict receiver would reject the samples of one of the two nodes.
func (j *job) isOvertaken(now time.Time) bool {
	late := j.late + max(j.start.Sub(j.scheduledAt), now.Sub(j.scheduledAt)-holdTime)
	if late < j.id.Interval {
		return false
	}

	slot := j.slot.Add(late.Truncate(j.id.Interval))
	newOwner, hasOwner := j.id.findOwner(j.set.cfg.View.Load(), slot)
	return hasOwner && !isSelf(newOwner, j.set.cfg.Self)
}
