package scrape

import (
	"crypto/tls"
	"errors"
	"net/url"
	"strings"
	"time"

	"github.com/divvy-collector/divvy/internal/clients/httpauth"
	"github.com/divvy-collector/divvy/internal/clients/tlsclient"
	"github.com/divvy-collector/divvy/internal/runtime/memory"
	"github.com/divvy-collector/divvy/metrics/scrape/fetch"
)

// inlineBytes is the size up to which the goroutine of the fetch.Loop parses a body. A larger one
// would delay other targets.
const inlineBytes = 256 << 10

// requestLocked starts the scrape of an idle target with package fetch. The caller must hold mu.
func (p *Pool) requestLocked(j *job) {
	p.beginRequestLocked(j)
	if !j.set.credentials.ReadsFiles() {
		p.sendRequests(j)
		return
	}
	// The files are read once for all scrapes of a tick, and without mu.
	if p.unsent = append(p.unsent, j); len(p.unsent) == 1 {
		p.wg.Go(func() {
			p.mu.Lock()
			jobs := p.unsent
			p.unsent = nil
			p.mu.Unlock()
			p.sendRequests(jobs...)
		})
	}
}

// requestLaterLocked is like requestLocked for a busy target. net/http would need a handshake of
// its own, which an overloaded node cannot afford.
func (p *Pool) requestLaterLocked(j *job) {
	before := p.beginRequestLocked(j)
	p.wg.Go(func() {
		if before != nil {
			<-before
		}
		j.start = time.Now()
		p.sendRequests(j)
	})
}

func (id *identity) usesTLS() bool { return strings.HasPrefix(id.url, "https:") }

// sendRequests loads the credentials and passes the jobs to the fetch.Loop.
func (p *Pool) sendRequests(jobs ...*job) {
	var credentials *httpauth.Credentials
	var header string
	var err error
	for i, j := range jobs {
		if i == 0 || j.set != jobs[i-1].set {
			if credentials, err = j.set.credentials.Load(); err == nil {
				header = j.set.header + credentials.Header + credentials.Authorization
			}
		}
		if err != nil {
			p.retryWithNetHTTP(j) // which reports the error
			continue
		}
		r := &fetch.Request{
			Addr: j.id.addr, Host: j.id.host, URI: j.id.uri, Header: header, Timeout: j.id.Timeout,
			Deadline: j.start.Add(j.id.Timeout), Size: j.size, Limit: j.set.cfg.Limits.MaxBody(), Type: j.contentType,
			Since: j.connCutoff, Memory: j.set.cfg.Memory,
		}
		r.Done = func(pg fetch.Page, err error) {
			j.queued = r.Queued
			j.start = j.start.Add(r.Queued)
			p.handleResponse(j, pg, err)
		}
		if j.id.usesTLS() {
			r.TLS = credentials.TLS
			p.replaceTLS(r.TLS)
		}
		p.loop.Get(r)
	}
}

// replaceTLS closes the connections of the previous configuration, if that is another one.
func (p *Pool) replaceTLS(config *tls.Config) {
	if previous := p.tls.Swap(config); previous != nil && previous != config {
		p.loop.Retire(previous)
	}
}

func (p *Pool) handleResponse(j *job, pg fetch.Page, err error) {
	if pg.Unusual || errors.Is(err, fetch.ErrUnusual) {
		p.markUnusual(j)
	}
	switch {
	case errors.Is(err, fetch.ErrUnusual), errors.Is(err, tlsclient.ErrHandshake):
		p.retryWithNetHTTP(j)
	case len(pg.Body) > inlineBytes:
		large := pg // only this copy moves to the heap
		p.wg.Go(func() { p.processPage(j, large) })
	default:
		j.err = wrapFetchError(j.id, err)
		p.processPage(j, pg)
	}
}

func (p *Pool) processPage(j *job, pg fetch.Page) {
	defer p.finishRequest(j)
	p.finishScrape(j, p.appendPage(j, pg))
}

// retryWithNetHTTP scrapes the target with net/http, within the same timeout.
func (p *Pool) retryWithNetHTTP(j *job) {
	p.wg.Go(func() {
		defer p.finishRequest(j)
		p.finishScrape(j, p.scrapeWithNetHTTP(j))
	})
}

// beginRequestLocked makes j the latest task of its target, until finishRequest. The result is
// closed when the previous task has ended, and may be nil. The caller must hold mu.
func (p *Pool) beginRequestLocked(j *job) (before <-chan struct{}) {
	before, j.taskDone = j.t.lastTask, make(chan struct{})
	j.t.lastTask = j.taskDone
	p.wg.Add(1)
	return before
}

func (p *Pool) finishRequest(j *job) {
	j.t.finishTask(j.taskDone)
	p.wg.Done()
}

// markUnusual switches a target to net/http.
func (p *Pool) markUnusual(j *job) {
	p.mu.Lock()
	defer p.mu.Unlock()
	j.t.unusual = j.id
}

// wrapFetchError returns err in the form that net/http uses.
func wrapFetchError(id *identity, err error) error {
	if _, isStatus := errors.AsType[fetch.StatusError](err); err == nil || isStatus || errors.Is(err, fetch.ErrBodyLimit) || memory.IsExhausted(err) {
		return err
	}
	return &url.Error{Op: "Get", URL: id.url, Err: err}
}
