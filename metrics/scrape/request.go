package scrape

import (
	"crypto/tls"
	"errors"
	"net/url"
	"time"

	"github.com/divvy-collector/divvy/base/http1"
	"github.com/divvy-collector/divvy/base/httpauth"
	"github.com/divvy-collector/divvy/base/memory"
	"github.com/divvy-collector/divvy/metrics/scrape/fetch"
)

// inlineBytes is the size up to which the goroutine of the fetch.Loop parses a body. A larger one
// would delay other targets.
const inlineBytes = 256 << 10

// requestLocked starts the scrape of an idle target with package fetch. The caller must hold poolMu.
func (s *scraper) requestLocked(j *job) {
	s.tasks.beginRequestLocked(j)
	if !j.set.credentials.ReadsFiles() {
		s.sendRequests(j)
		return
	}

	// The files are read once for all scrapes of a tick, and without poolMu.
	s.unsent = append(s.unsent, j)
	if len(s.unsent) == 1 {
		s.tasks.Go(s.sendUnsent)
	}
}

// sendUnsent sends the requests that wait for their credentials. The clock holds poolMu until it
// has started all scrapes of the tick.
func (s *scraper) sendUnsent() {
	s.poolMu.Lock()
	jobs := s.unsent
	s.unsent = nil
	s.poolMu.Unlock()

	s.sendRequests(jobs...)
}

// requestLaterLocked is like requestLocked for a busy target. net/http would need a connection of
// its own, and would count the delays of an overloaded node against the timeout.
func (s *scraper) requestLaterLocked(j *job) {
	before := s.tasks.beginRequestLocked(j)
	s.tasks.Go(func() {
		if before != nil {
			<-before
		}
		j.start = time.Now()
		s.sendRequests(j)
	})
}

// sendRequests loads the credentials and passes the jobs to the fetch.Loop.
func (s *scraper) sendRequests(jobs ...*job) {
	var credentials *httpauth.Credentials
	var header string
	var err error
	for i, j := range jobs {
		if i == 0 || j.set != jobs[i-1].set {
			credentials, err = j.set.credentials.Load()
			if err == nil {
				header = j.set.header + credentials.Header + credentials.Authorization
			}
		}
		if err != nil {
			s.retryWithNetHTTP(j) // which reports the error
			continue
		}

		r := s.newRequest(j, header)
		if j.id.usesTLS() {
			r.TLS = credentials.TLS
			s.replaceTLS(r.TLS)
		}
		s.loop.Get(r)
	}
}

// newRequest returns the request of a job, without its TLS configuration.
func (s *scraper) newRequest(j *job, header string) *fetch.Request {
	r := &fetch.Request{
		Addr:     j.id.addr,
		Host:     j.id.host,
		URI:      j.id.uri,
		Header:   header,
		Timeout:  j.id.Timeout,
		Deadline: j.start.Add(j.id.Timeout),
		Size:     j.size,
		Limit:    j.set.cfg.Limits.MaxBody(),
		Type:     j.contentType,
		Since:    j.connCutoff,
		Memory:   j.set.cfg.Memory,
	}

	r.Done = func(pg fetch.Page, err error) {
		j.queued = r.Queued
		j.start = j.start.Add(r.Queued)
		s.handleResponse(j, pg, err)
	}
	return r
}

// replaceTLS closes the connections of the previous configuration, if that is another one.
func (s *scraper) replaceTLS(config *tls.Config) {
	previous := s.tls.Swap(config)
	if previous != nil && previous != config {
		s.loop.Retire(previous)
	}
}

func (s *scraper) handleResponse(j *job, pg fetch.Page, err error) {
	if pg.Unusual || errors.Is(err, fetch.ErrUnusual) {
		s.markUnusual(j)
	}

	switch {
	case errors.Is(err, fetch.ErrUnusual), errors.Is(err, http1.ErrHandshake):
		s.retryWithNetHTTP(j)
	case len(pg.Body) > inlineBytes, err == nil && j.lane > 0:
		s.processInBackground(j, pg)
	default:
		j.err = wrapFetchError(j.id, err)
		s.processInline(j, pg)
	}
}

// processInline parses a page in the first lane, and leaves a slow one to another goroutine.
func (s *scraper) processInline(j *job, pg fetch.Page) {
	isSlow := false
	defer func() {
		if !isSlow { // also after a panic
			s.tasks.finishRequest(j)
		}
	}()

	r, ok := s.tryAppendPage(j, pg, 0)
	if ok {
		s.finish(j, r)
		return
	}

	isSlow = true
	s.processInBackground(j, pg)
}

func (s *scraper) processInBackground(j *job, pg fetch.Page) {
	s.tasks.Go(func() {
		defer s.tasks.finishRequest(j)
		s.finish(j, s.appendPage(j, pg))
	})
}

// retryWithNetHTTP scrapes the target with net/http, within the same timeout.
func (s *scraper) retryWithNetHTTP(j *job) {
	s.tasks.Go(func() {
		defer s.tasks.finishRequest(j)
		s.finish(j, s.scrapeWithNetHTTP(j))
	})
}

// markUnusual switches a target to net/http.
func (s *scraper) markUnusual(j *job) {
	s.poolMu.Lock()
	defer s.poolMu.Unlock()
	j.t.unusual = j.id
}

// wrapFetchError returns err in the form that net/http uses.
func wrapFetchError(id *identity, err error) error {
	if err == nil {
		return nil
	}

	_, isStatus := errors.AsType[fetch.StatusError](err)
	if isStatus || errors.Is(err, fetch.ErrBodyLimit) || memory.IsExhausted(err) {
		return err
	}
	return &url.Error{Op: "Get", URL: id.url, Err: err}
}
