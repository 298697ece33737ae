package otel

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.opentelemetry.io/collector/component"
	"go.opentelemetry.io/collector/component/componentstatus"
	"go.opentelemetry.io/collector/receiver"

	"github.com/divvy-collector/divvy/cell"
	"github.com/divvy-collector/divvy/internal/backoff"
	"github.com/divvy-collector/divvy/internal/listener"
	"github.com/divvy-collector/divvy/internal/memory"
	"github.com/divvy-collector/divvy/internal/otelserver"
	"github.com/divvy-collector/divvy/internal/supervise"
)

// Config is what stays the same while a Runner runs.
type Config struct {
	Name     string                   // of the component
	Factory  func() component.Factory // called for each component, since factories remember what they have made
	Log      *slog.Logger
	Registry prometheus.Registerer
	Detail   bool            // a series for each peer in metrics about requests
	Stored   bool            // a Store before it counts what is given up: a failed attempt is no loss
	Next     *Outlet         // where the component sends to
	Report   func(error)     // told of what keeps the component from its work; nil: all is well
	Memory   *memory.Account // the component gets it from its host
}

// A Blueprint says which component to run.
type Blueprint struct {
	Config     component.Config
	Extensions []*Extension // that Config names
}

// A Runner runs one component, and another one when its Blueprint changes.
type Runner struct {
	cfg    Config
	wanted *cell.Cell[Blueprint]
	door   *Gate

	telemetry  component.TelemetrySettings // set by Run
	sockets    listener.Sockets
	hasStarted atomic.Bool
}

// NewRunner returns a Runner that does not run yet.
func NewRunner(cfg Config, b Blueprint) *Runner {
	return &Runner{cfg: cfg, wanted: cell.New(b), door: NewGate(cfg.Name)}
}

// Gate leads to the component, whichever it is.
func (r *Runner) Gate() *Gate { return r.door }

// HasStarted reports whether Run has tried to start the component.
func (r *Runner) HasStarted() bool { return r.hasStarted.Load() }

// Replace has another component run. It returns at once.
func (r *Runner) Replace(b Blueprint) { r.wanted.Set(b) }

// Run runs what is wanted until ctx is done.
func (r *Runner) Run(ctx context.Context) error {
	t, end, err := telemetry(r.cfg)
	defer end()
	if err != nil {
		return err
	}
	r.telemetry = t
	var now made
	ending := supervise.NewGroup(ctx) // of those that were replaced, and still answer
	defer func() {
		r.sockets.Retain(nil)
		r.door.Close()
		r.end(now)
		ending.Wait()
	}()
	f := r.cfg.Factory()
	_, listens := f.(receiver.Factory)
	_, overlaps := f.(otelserver.Overlapping)
	said := ""
	for retry := (backoff.Backoff{Min: listener.MinBackoff, Max: listener.MaxBackoff}); ctx.Err() == nil; {
		b, changed := r.wanted.Get()
		r.sockets.Retain(func(listener.Address) bool { return true })
		if listens && !overlaps {
			r.end(now)
			now = made{}
		}
		next, err := r.begin(ctx, b)
		if errors.Is(err, listener.ErrOwnPort) {
			r.end(now)
			now = made{}
			next, err = r.begin(ctx, b)
		}
		r.sockets.Retain(nil)
		r.hasStarted.Store(true)
		r.cfg.Report(err)
		var again <-chan time.Time
		if err == nil {
			r.door.Open(next.in)
			if last := now; overlaps {
				ending.Go(func() { r.end(last) })
			} else {
				r.end(last)
			}
			now, said = next, ""
			retry.Reset()
		} else {
			if err.Error() != said && ctx.Err() == nil {
				said = err.Error()
				r.cfg.Log.Error("cannot start, trying again", "err", err)
			}
			again = time.After(retry.Next())
		}
		select {
		case <-again:
		case <-changed:
		case <-ctx.Done():
		}
	}
	return nil
}

// begin starts a component.
func (r *Runner) begin(ctx context.Context, b Blueprint) (made, error) {
	h := host{extensions: map[component.ID]component.Component{}, report: r.cfg.Report, sockets: &r.sockets, memory: r.cfg.Memory}
	for _, e := range b.Extensions {
		if err := e.await(ctx); err != nil {
			return made{}, err
		}
		h.extensions[e.ID] = e.made.parts[0]
	}
	f := r.cfg.Factory()
	m, err := create(f, component.NewIDWithName(f.Type(), r.cfg.Name), r.telemetry, b.Config, r.cfg.Next.input())
	if err != nil {
		return made{}, err
	}
	return m, m.start(context.WithoutCancel(ctx), h)
}

// endWithin is how long a component may take to pass on what it has.
const endWithin = 20 * time.Second

// end stops a component that nobody sends to any more.
func (r *Runner) end(m made) {
	ctx, cancel := context.WithTimeout(context.Background(), endWithin)
	defer cancel()
	if err := m.stop(ctx); err != nil {
		r.cfg.Log.Warn("stopped with an error", "err", err)
	}
}

// A host gives a component its extensions, sockets and memory, and receives its status.
type host struct {
	extensions map[component.ID]component.Component
	report     func(error)
	sockets    *listener.Sockets
	memory     *memory.Account
}

// MemoryAccount implements memory.Provider.
func (h host) MemoryAccount() *memory.Account { return h.memory }

// Sockets implements otelserver.Host.
func (h host) Sockets() *listener.Sockets { return h.sockets }

// GetExtensions returns the extensions that the configuration names.
func (h host) GetExtensions() map[component.ID]component.Component { return h.extensions }

// Report hears of a change.
func (h host) Report(e *componentstatus.Event) {
	switch {
	case componentstatus.StatusIsError(e.Status()):
		h.report(cmp.Or(e.Err(), errors.New(e.Status().String())))
	case e.Status() == componentstatus.StatusOK:
		h.report(nil)
	}
}

// An Extension is a component that others use by its ID, such as one that checks
// passwords.
type Extension struct {
	ID    component.ID
	Needs Needs // of exporters that use it

	made    made
	log     *slog.Logger
	started chan struct{}
}

// NewExtension makes an extension that does not run yet.
func NewExtension(f component.Factory, name string, log *slog.Logger, cfg component.Config) (*Extension, error) {
	t := silent()
	t.Logger = zapLogger(log)
	e := &Extension{ID: component.NewIDWithName(f.Type(), name), log: log, started: make(chan struct{})}
	var err error
	e.made, err = create(f, e.ID, t, cfg, Input{})
	return e, err
}

// Run runs the extension until ctx is done.
func (e *Extension) Run(ctx context.Context) error {
	if err := e.made.start(context.WithoutCancel(ctx), host{report: func(error) {}}); err != nil {
		return err
	}
	close(e.started)
	<-ctx.Done()
	return e.made.stop(context.WithoutCancel(ctx))
}

// await waits until the extension can be used.
func (e *Extension) await(ctx context.Context) error {
	late := time.NewTimer(patience)
	defer late.Stop()
	select {
	case <-e.started:
		return nil
	case <-late.C:
		return fmt.Errorf("%s %w", e.ID.Name(), errNotStarted)
	case <-ctx.Done():
		return ctx.Err()
	}
}
