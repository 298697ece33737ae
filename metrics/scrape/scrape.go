package scrape

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/divvy-collector/divvy/internal/memory"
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
	taskDone    chan struct{} // of the target, while package fetch has the request

	size        int    // bytes of the body as it came; first of the one before
	contentType string // the same of its type
	err         error  // why nothing is fetched

	connCutoff time.Time // an older connection is not used; zero: any is
	renew      bool      // there may be an older one, of the library's client

	caughtUp      bool       // the slot became ours after it had passed
	previousOwner string     // node that scraped the target before us, and lives; empty: none
	hold          *walk.Hold // keeps what is appended back; nil: nothing does
	returned      bool       // others have scraped the target since we last did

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

// annotateError returns why nothing was fetched, with the argument that says how long
// that may take.
func (j *job) annotateError() error {
	if errors.Is(j.err, context.DeadlineExceeded) {
		return fmt.Errorf("%w (scrape_timeout: %s)", j.err, j.id.Timeout)
	}
	return j.err
}

// gracePeriod is how long after its timeout a scrape may end and still be appended.
const gracePeriod = time.Second

// checkOverdue returns an error if a scrape ends so long after it began that the
// process must have been stopped meanwhile. Then another node may have served
// the slot, and what came of this scrape says nothing about the target.
func (j *job) checkOverdue() error {
	wall := time.Now().Round(0).Sub(j.scheduledAt.Round(0)) // goes on while a machine sleeps
	shared := len(j.set.cfg.View.Load().Members()) > 1
	if shared && max(wall, time.Since(j.scheduledAt)) > j.id.Timeout+gracePeriod {
		return errOverdue
	}
	return nil
}

// scrapeWithNetHTTP scrapes the target and appends what it got in one batch. Waiting for
// the target takes a goroutine and a buffer.
func (p *Pool) scrapeWithNetHTTP(j *job) walk.Result {
	var pg fetch.Page
	if j.err == nil {
		ctx, cancel := context.WithDeadline(context.Background(), j.start.Add(j.id.Timeout))
		defer cancel()
		pg, j.err = j.set.fetchPage(ctx, j)
	}
	return p.appendPage(j, pg)
}

// appendPage turns a page, or the reason why there is none, into a batch. It takes a
// walk, of which there are as many as processors. So memory is bounded by what
// is being worked on, not by how many targets answer at once.
func (p *Pool) appendPage(j *job, pg fetch.Page) walk.Result {
	t := j.t
	t.mu.Lock()
	defer t.mu.Unlock()
	defer j.set.depot.Discard(pg)
	w := <-p.walks // bounds the work at one time to the processors there are
	defer func() { p.walks <- w }()
	t.cache.Resume(j.returned, j.previousOwner != "" && !j.unconfirmed)
	visit := walk.Visit{
		Rules: &j.set.cfg.Rules, Generation: j.set.generation, Target: &j.id.Target, Memory: &t.cache,
		Sink: j.sink, Hold: j.hold, Start: j.start, Time: j.timestamp(j.start), Page: pg, Err: j.annotateError(),
		Check: j.checkOverdue, Live: j.set.cfg.Live, Budget: j.set.cfg.Memory,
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
