// Package exportercore has the code that the prometheus.exporter components share, and the two that
// divvy-slim has: unix and self. Package components/exporter has the others.
//
// Most component types consist of one file, with their arguments and a function that opens a
// source. That function may read files, but sends no requests and starts no goroutines. A shared
// adapter turns the sources into a component:
//
//	Update ─► open ─► source ─┬─► targets
//	                          ├─► serves /metrics
//	                          └─► runs after the previous source has stopped
//
// Invariant: a source is stopped only after its scrapes in progress have finished. A stopping
// component waits for this for at most StopTimeout, and leaves the rest to the background.
//
// Invariant: a hung source fails its scrapes and blocks at most MaxInFlightScrapes goroutines.
package exportercore

import (
	"context"
	"log/slog"
	"net/http"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/supervise"
	"github.com/divvy-collector/divvy/pipeline/component"
)

// A Source is an exporter configured with one set of arguments.
type Source struct {
	Instance string       // the instance label; empty: the host name
	Targets  []Target     // nil: one target without extra labels
	Metrics  http.Handler // serves scrapes

	// Run, if not nil, does the background work. It returns when its context is done and the
	// resources of the source are released.
	Run func(context.Context)

	scrapes  sync.WaitGroup // scrapes in progress
	inFlight atomic.Int32   // calls of metrics that have not returned
	replaced chan struct{}  // closed when next is set
	next     *Source
}

// MaxInFlightScrapes limits the concurrent calls of a source's handler, including the calls that
// have timed out but not returned.
const MaxInFlightScrapes = 3

// StopTimeout limits how long a stopping component waits for its scrapes and its source.
const StopTimeout = time.Second

// NewKind returns the component type prometheus.exporter.NAME, whose source must only read.
func NewKind[A any](name string, open func(component.Env, A) (*Source, error), traits ...component.Traits) component.Kind {
	return component.Of[A, Exports]("prometheus.exporter."+name, func(env component.Env, a A) (component.Instance[A], error) {
		e := &adapter[A]{env: env, name: name, open: open}
		e.env.Log = slog.New(errorRecorder{env.Log.Handler(), &e.outcome})

		if err := e.Update(a); err != nil {
			return nil, err
		}
		e.first = e.latest
		return e, nil
	}).As(accounting.RoleExporter, append(traits, component.OnlyReads)...).WatchCredentials()
}

// An adapter is a component instance that opens a source for each set of arguments.
type adapter[A any] struct {
	env     component.Env
	name    string
	open    func(component.Env, A) (*Source, error)
	first   *Source
	outcome outcome

	mu     sync.Mutex
	latest *Source // serves new scrapes; nil after the component has stopped
}

// Update opens a new source and routes later scrapes to it.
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
	ExportTargets(e.env, e.name, s.Instance, s.Targets)
	return nil
}

// Run runs the sources until ctx is done.
func (e *adapter[A]) Run(ctx context.Context) error {
	stopped := make(chan struct{})
	supervise.NewGroup(ctx).Go(func() {
		defer close(stopped)
		e.runSources(ctx)
	})

	select {
	case <-stopped:
		return nil
	case <-ctx.Done():
	}

	// Most exporters cannot cancel a request to a hung server, which must not delay the shutdown.
	select {
	case <-stopped:
	case <-time.After(StopTimeout):
	}
	return nil
}

// runSources runs one source after the other.
func (e *adapter[A]) runSources(ctx context.Context) {
	s := e.first
	for e.first = nil; s != nil; s = s.next { // the first source would keep all later ones alive
		c, cancel := context.WithCancel(ctx)
		running := supervise.NewGroup(ctx)
		if s.Run != nil {
			running.Go(func() { s.Run(c) })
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
}

// acquireSource returns the current source, which is not stopped until done is called. It returns
// nil if the component has stopped.
func (e *adapter[A]) acquireSource() (s *Source, done func()) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.latest == nil {
		return nil, func() {}
	}
	e.latest.scrapes.Add(1)
	return e.latest, e.latest.scrapes.Done
}

// Handler serves /metrics.
func (e *adapter[A]) Handler() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("/metrics", func(w http.ResponseWriter, r *http.Request) {
		s, done := e.acquireSource()
		defer done()
		if s == nil {
			http.Error(w, "the exporter has stopped", http.StatusServiceUnavailable)
			return
		}

		if s.Targets == nil { // a failed probe of one of several targets is a result
			r = r.WithContext(context.WithValue(r.Context(), outcomeKey{}, &e.outcome))
			defer e.outcome.commit(e.env.Flow.Ledger())
		}

		timeout := ParseScrapeTimeout(r) * 19 / 20
		message := "the exporter timed out after " + timeout.String()
		http.TimeoutHandler(http.HandlerFunc(s.serveScrape), timeout, message).ServeHTTP(w, r)
	})
	return mux
}

// serveScrape serves a scrape, or rejects it if too many are in flight.
func (s *Source) serveScrape(w http.ResponseWriter, r *http.Request) {
	defer s.inFlight.Add(-1)
	if s.inFlight.Add(1) > MaxInFlightScrapes {
		http.Error(w, "too many earlier scrapes are still in progress", http.StatusServiceUnavailable)
		return
	}
	s.Metrics.ServeHTTP(w, r)
}

// ParseScrapeTimeout returns the scrape timeout in the header of r, or 10 seconds if it is missing
// or invalid.
func ParseScrapeTimeout(r *http.Request) time.Duration {
	seconds, err := strconv.ParseFloat(r.Header.Get("X-Prometheus-Scrape-Timeout-Seconds"), 64)
	if err != nil || seconds <= 0 || seconds > 3600 {
		seconds = 10
	}
	return time.Duration(seconds * float64(time.Second))
}

// A LazyHandler blocks scrapes until its handler is set. It allows a source to defer constructors
// that connect or start goroutines until the source runs.
type LazyHandler struct {
	ready   chan struct{}
	handler http.Handler
}

// NewLazyHandler returns a handler that waits for SetHandler.
func NewLazyHandler() *LazyHandler { return &LazyHandler{ready: make(chan struct{})} }

// SetHandler sets the handler and unblocks the scrapes. It must be called at most once.
func (l *LazyHandler) SetHandler(h http.Handler) {
	l.handler = h
	close(l.ready)
}

// ServeHTTP waits for the handler and calls it, unless the request is cancelled first.
func (l *LazyHandler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	select {
	case <-l.ready:
		l.handler.ServeHTTP(w, r)
	case <-r.Context().Done():
	}
}
