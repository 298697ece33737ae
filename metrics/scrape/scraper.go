package scrape

import (
	"context"
	"crypto/tls"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/divvy-collector/divvy/base/memory"
	"github.com/divvy-collector/divvy/metrics/scrape/fetch"
	"github.com/divvy-collector/divvy/metrics/scrape/scrapecache"
)

// A scraper performs the jobs of a pool. It fetches each page with package fetch (request.go) or
// with net/http, and appends its samples to the job's sink.
type scraper struct {
	createdAt time.Time
	tasks     *taskGroup
	commons   *Commons
	finish    func(*job, scrapecache.Result) // called once for each job, without poolMu

	loop *fetch.Loop                // set by Commons.addPool
	tls  atomic.Pointer[tls.Config] // of its connections in loop

	poolMu  *sync.Mutex // also guards the fields below
	renewed time.Time   // when Pool.Renew was called last
	unsent  []*job      // jobs that wait for their credentials
}

// startLocked starts a job, after the earlier tasks of its target. The caller must hold poolMu.
func (s *scraper) startLocked(j *job) {
	t := j.t
	j.connCutoff = s.connCutoffLocked(t, j.scheduledAt)
	j.renew = !t.served.IsZero() && !j.connCutoff.Before(t.served)

	wasIdle := t.isIdle()
	t.beginScrape(j.slot)

	needsNetHTTP := j.set.credentials == nil || t.id.addr == "" || t.unusual == t.id
	isWatched := j.watch != nil // the fetch.Loop cannot wait between the headers and the body
	canFetch := j.err == nil && !needsNetHTTP && !isWatched
	switch {
	case canFetch && wasIdle:
		s.requestLocked(j)
	case canFetch:
		s.requestLaterLocked(j)
	default:
		s.tasks.enqueueLocked(t, func() {
			j.start = time.Now()
			s.finish(j, s.scrapeWithNetHTTP(j))
		})
	}
}

// scrapeWithNetHTTP scrapes the target and appends the samples in one batch. It occupies a
// goroutine and a buffer while it waits for the target.
func (s *scraper) scrapeWithNetHTTP(j *job) scrapecache.Result {
	defer j.watch.End()

	var pg fetch.Page
	if j.err == nil {
		ctx, cancel := context.WithDeadline(context.Background(), j.start.Add(j.id.Timeout))
		defer cancel()
		pg, j.err = j.set.fetchPage(ctx, j)
	}

	return s.appendPage(j, pg)
}

// appendPage turns a page, or the error of its fetch, into a batch for the sink.
func (s *scraper) appendPage(j *job, pg fetch.Page) scrapecache.Result {
	for {
		l := j.lane
		if j.err != nil {
			l = 0 // there is nothing to parse
		}

		if r, ok := s.tryAppendPage(j, pg, l); ok {
			return r
		}
	}
}

// tryAppendPage is appendPage in one lane. If the page is too slow for it, it advances j.lane and keeps the
// page. It needs a walk, of which a lane has one per processor, so its memory does not grow with the number
// of simultaneous responses.
func (s *scraper) tryAppendPage(j *job, pg fetch.Page, l lane) (r scrapecache.Result, ok bool) {
	t := j.t
	t.mu.Lock()
	defer t.mu.Unlock()

	isSlow := false
	defer func() {
		if !isSlow {
			j.set.pagePool.Discard(pg)
		}
	}()

	walks := s.commons.findWalks(l)
	w := <-walks
	defer func() { walks <- w }()

	start := time.Now()
	if j.isOvertaken(start) {
		return scrapecache.Result{Err: errOverdue}, true
	}
	if start.Sub(j.scheduledAt) > lateScrape {
		defer func() { s.commons.yielder.yieldAfter(time.Since(start), time.Sleep) }()
	}

	t.cache.Resume(j.returned, j.previousOwner != "" && !j.unconfirmed)
	visit := s.newVisit(j, pg)
	l.limitVisit(&visit, start)

	panicErr := s.tasks.Supervisor().Call(func() error {
		r = w.AppendPage(&visit)
		return nil
	})
	if panicErr != nil {
		// The page fails its own scrape. A restart would let it interrupt all targets in each interval.
		w = scrapecache.New(s.commons.seed)
		visit.Page = fetch.Page{}
		visit.Err = panicErr
		r = w.AppendPage(&visit)
	}

	isSlow = visit.CanRepeat && j.err == nil && errors.Is(r.Err, scrapecache.ErrSlow)
	if isSlow {
		j.lane = l + 1
		return r, false
	}
	if j.err == nil {
		j.lane = chooseLane(time.Since(start) - r.Latency)
	}

	if memory.IsExhausted(r.Err) {
		j.set.cfg.Memory.NoteFailedScrape(j.id.Shown, r.Err)
	} else if j.err == nil {
		j.size = len(pg.Body)
		j.contentType = pg.ContentType
		distance := j.set.cfg.View.Load().Distance(j.set.cfg.Self, j.id.place)
		j.set.metrics.bytes[distance].Add(float64(j.size))
	}

	if r.Kept && r.Err == nil {
		j.keepPage(&visit)
	}

	j.set.observeScrape(t, j, j.start, r)
	return r, true
}

// newVisit returns the visit of a job, without its deadline. The caller must hold the target's mu.
func (s *scraper) newVisit(j *job, pg fetch.Page) scrapecache.Visit {
	t := j.t
	visit := scrapecache.Visit{
		Rules:      &j.set.cfg.Rules,
		Generation: j.id.findGeneration(j.set),
		Target:     &j.id.Target,
		Memory:     &t.cache,
		Sink:       j.sink,
		Hold:       j.hold,
		Start:      j.start,
		Time:       j.timestamp(j.start),
		Page:       pg,
		Err:        j.annotateError(),
		IsAdded:    j.isAdded,
		Check:      j.checkResult,
		Live:       j.set.cfg.Live,
		Budget:     j.set.cfg.Memory,
	}
	if j.isNew {
		visit.UnscrapedSince = s.createdAt
		if t.lastRemoved.After(s.createdAt) {
			visit.UnscrapedSince = t.lastRemoved
		}
	}

	return visit
}
