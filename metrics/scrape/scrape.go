package scrape

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/divvy-collector/divvy/internal/runtime/memory"
	"github.com/divvy-collector/divvy/metrics/scrape/fetch"
	"github.com/divvy-collector/divvy/metrics/scrape/walk"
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
	err         error  // why there is no page

	connCutoff time.Time // an older connection is not used; zero: any is
	renew      bool      // net/http may have a connection from before connCutoff

	isNew         bool       // the target was just discovered, and has not moved here
	caughtUp      bool       // the slot became ours after it had passed
	previousOwner string     // live node that scraped the target before this one; empty: none
	hold          *walk.Hold // holds back the appended samples; may be nil
	returned      bool       // other nodes have scraped the target since this node last did

	// The target returns from a move that no node confirmed. This node then marks
	// the series that have ended, and the former owner does not.
	unconfirmed bool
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

// checkOverdue returns an error if a scrape has taken so long that the process must have been
// suspended. Another node may then have served the slot, and the result does not reflect the state
// of the target.
func (j *job) checkOverdue() error {
	wall := time.Now().Round(0).Sub(j.scheduledAt.Round(0)) // advances while the machine sleeps
	shared := len(j.set.cfg.View.Load().Members()) > 1
	if shared && max(wall, time.Since(j.scheduledAt)) > j.queued+j.id.Timeout+gracePeriod {
		return errOverdue
	}
	return nil
}

// scrapeWithNetHTTP scrapes the target and appends the samples in one batch. It occupies a
// goroutine and a buffer while it waits for the target.
func (p *Pool) scrapeWithNetHTTP(j *job) walk.Result {
	var pg fetch.Page
	if j.err == nil {
		ctx, cancel := context.WithDeadline(context.Background(), j.start.Add(j.id.Timeout))
		defer cancel()
		pg, j.err = j.set.fetchPage(ctx, j)
	}
	return p.appendPage(j, pg)
}

// appendPage turns a page, or the error of its fetch, into a batch for the sink. It needs a walk,
// of which there is one per processor, so its memory does not grow with the number of simultaneous
// responses.
func (p *Pool) appendPage(j *job, pg fetch.Page) walk.Result {
	t := j.t
	t.mu.Lock()
	defer t.mu.Unlock()
	defer j.set.depot.Discard(pg)
	w := <-p.walks // limits concurrency to the number of processors
	defer func() { p.walks <- w }()
	t.cache.Resume(j.returned, j.previousOwner != "" && !j.unconfirmed)
	visit := walk.Visit{
		Rules: &j.set.cfg.Rules, Generation: j.set.generation, Target: &j.id.Target, Memory: &t.cache,
		Sink: j.sink, Hold: j.hold, Start: j.start, Time: j.timestamp(j.start), Page: pg, Err: j.annotateError(),
		Check: j.checkOverdue, Live: j.set.cfg.Live, Budget: j.set.cfg.Memory,
	}
	if j.isNew {
		visit.UnscrapedSince = p.createdAt
	}

	var r walk.Result
	if err := p.wg.Supervisor().Call(func() error { r = w.Take(&visit); return nil }); err != nil {
		// The page fails its own scrape. A restart would let it interrupt all targets in each interval.
		w, visit.Page, visit.Err = walk.New(p.commons.seed), fetch.Page{}, err
		r = w.Take(&visit)
	}
	if memory.IsExhausted(r.Err) {
		j.set.cfg.Memory.NoteFailedScrape(j.id.Shown, r.Err)
	} else if j.err == nil {
		j.size, j.contentType = len(pg.Body), pg.ContentType
		j.set.metrics.bytes[j.set.cfg.View.Load().Distance(j.set.cfg.Self, j.id.place)].Add(float64(j.size))
	}
	j.set.observeScrape(t, j, j.start, r)
	return r
}
