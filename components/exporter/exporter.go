// Package exporter has the prometheus.exporter kinds: what this machine, a database or
// another system tells about itself, as targets at an address that only this process can
// dial.
//
// Most kinds are one file: their arguments, and a function that opens a source for them.
// It may check files but asks nobody and starts nothing. The component around it is the
// same for all:
//
//	Update ─► open ─► source ─┬─► targets
//	                          ├─► answers /metrics
//	                          └─► runs, from when the one before has ended
//
// Invariant: a source is ended when the scrapes that it has begun to answer are over.
// Invariant: what hangs costs a scrape its answer, and no more than maxInFlightScrapes goroutines.
package exporter

import (
	"context"
	"log/slog"
	"net/http"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/divvy-collector/divvy/internal/supervise"
	"github.com/divvy-collector/divvy/pipeline/component"
)

// A source is what an exporter has to say with certain arguments.
type source struct {
	instance string       // label of its targets; empty: this host
	targets  []target     // nil: one, without labels of its own
	metrics  http.Handler // answers scrapes

	// run is what goes on between scrapes. It returns when its context is done and
	// nothing of the source is left. Nil: nothing goes on.
	run func(context.Context)

	scrapes  sync.WaitGroup // that are being answered
	inFlight atomic.Int32   // calls of metrics that have not come back
	replaced chan struct{}  // closed when there is a next one
	next     *source
}

// maxInFlightScrapes is how many calls of metrics may hang until no more are begun.
const maxInFlightScrapes = 3

// newKind describes prometheus.exporter.NAME.
func newKind[A any](name string, open func(component.Env, A) (*source, error)) component.Kind {
	return component.Of[A, Exports]("prometheus.exporter."+name, func(env component.Env, a A) (component.Instance[A], error) {
		e := &adapter[A]{env: env, name: name, open: open}
		e.env.Log = slog.New(errorRecorder{env.Log.Handler(), &e.outcome})
		if err := e.Update(a); err != nil {
			return nil, err
		}
		e.first = e.latest
		return e, nil
	})
}

// An adapter is an instance of any kind that is made of sources.
type adapter[A any] struct {
	env     component.Env
	name    string
	open    func(component.Env, A) (*source, error)
	first   *source
	outcome outcome

	mu     sync.Mutex
	latest *source // answers; nil: the component has ended
}

// Update answers with a new source from now on.
func (e *adapter[A]) Update(a A) error {
	s, err := e.open(e.env, a)
	if err != nil {
		return err
	}
	s.replaced = make(chan struct{})
	e.mu.Lock()
	previous := e.latest
	e.latest = s
	e.mu.Unlock()
	if previous != nil {
		previous.next = s
		close(previous.replaced)
	}
	exportTargets(e.env, e.name, s.instance, s.targets)
	return nil
}

// Run runs one source after the other.
func (e *adapter[A]) Run(ctx context.Context) error {
	s := e.first
	for e.first = nil; s != nil; s = s.next { // the first source would keep all later ones alive
		c, cancel := context.WithCancel(ctx)
		running := supervise.NewGroup(ctx)
		if s.run != nil {
			running.Go(func() { s.run(c) })
		}
		select {
		case <-s.replaced:
		case <-ctx.Done():
			e.mu.Lock()
			e.latest = nil
			e.mu.Unlock()
		}
		s.scrapes.Wait()
		cancel()
		running.Wait()
	}
	return nil
}

// acquireSource returns the source that answers a scrape, until done is called; nil if the
// component has ended.
func (e *adapter[A]) acquireSource() (s *source, done func()) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.latest == nil {
		return nil, func() {}
	}
	e.latest.scrapes.Add(1)
	return e.latest, e.latest.scrapes.Done
}

// Handler answers under /metrics.
func (e *adapter[A]) Handler() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("/metrics", func(w http.ResponseWriter, r *http.Request) {
		s, done := e.acquireSource()
		defer done()
		if s == nil {
			http.Error(w, "the exporter has ended", http.StatusServiceUnavailable)
			return
		}
		if s.targets == nil { // a failed probe of one of several targets is a result
			r = r.WithContext(context.WithValue(r.Context(), outcomeKey{}, &e.outcome))
			defer e.outcome.commit(e.env.Flow.Ledger())
		}
		timeout := parseScrapeTimeout(r) * 19 / 20
		http.TimeoutHandler(http.HandlerFunc(s.serveScrape), timeout, "the exporter has no answer after "+timeout.String()).ServeHTTP(w, r)
	})
	return mux
}

// serveScrape answers a scrape unless too many hang.
func (s *source) serveScrape(w http.ResponseWriter, r *http.Request) {
	defer s.inFlight.Add(-1)
	if s.inFlight.Add(1) > maxInFlightScrapes {
		http.Error(w, "earlier scrapes still wait for an answer", http.StatusServiceUnavailable)
		return
	}
	s.metrics.ServeHTTP(w, r)
}

// parseScrapeTimeout is how long the scrape may take.
func parseScrapeTimeout(r *http.Request) time.Duration {
	seconds, err := strconv.ParseFloat(r.Header.Get("X-Prometheus-Scrape-Timeout-Seconds"), 64)
	if err != nil || seconds <= 0 || seconds > 3600 {
		seconds = 10
	}
	return time.Duration(seconds * float64(time.Second))
}

// A lazyHandler answers scrapes as soon as it is told how: sources whose constructors connect or
// start something are made when they run.
type lazyHandler struct {
	ready   chan struct{}
	handler http.Handler
}

func newLazyHandler() *lazyHandler { return &lazyHandler{ready: make(chan struct{})} }

// setHandler makes h answer, from now on and for good.
func (l *lazyHandler) setHandler(h http.Handler) {
	l.handler = h
	close(l.ready)
}

// ServeHTTP waits until it is known how to answer.
func (l *lazyHandler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	select {
	case <-l.ready:
		l.handler.ServeHTTP(w, r)
	case <-r.Context().Done():
	}
}
