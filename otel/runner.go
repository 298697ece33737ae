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
	"github.com/divvy-collector/divvy/otel/internal/connect"
)

// Config holds the settings that are fixed while a Runner runs.
type Config struct {
	Name     string                   // of the component
	Factory  func() component.Factory // called for each instance, since factories cache their components
	Log      *slog.Logger
	Registry prometheus.Registerer
	Detail   bool            // request metrics have a series for each peer
	Stored   bool            // a Store counts dropped items, so failed attempts are not counted
	Next     *Outlet         // the output of the component
	Report   func(error)     // receives the component's error, or nil when it is healthy
	Memory   *memory.Account // the component gets it from its host
}

// A Blueprint is the replaceable configuration of a component.
type Blueprint struct {
	Config     component.Config
	Extensions []*Extension // referenced by Config
}

// A Runner runs one component, and replaces it when its Blueprint changes.
type Runner struct {
	cfg     Config
	desired *cell.Cell[Blueprint]
	gate    *Gate

	telemetry  component.TelemetrySettings // set by Run
	sockets    listener.Sockets
	hasStarted atomic.Bool
}

// NewRunner returns a Runner that does not run yet.
func NewRunner(cfg Config, b Blueprint) *Runner {
	return &Runner{cfg: cfg, desired: cell.New(b), gate: NewGate(cfg.Name)}
}

// Gate returns the Gate of the component. It stays the same when the component is replaced.
func (r *Runner) Gate() *Gate { return r.gate }

// HasStarted reports whether Run has tried to start the component.
func (r *Runner) HasStarted() bool { return r.hasStarted.Load() }

// Replace sets a new Blueprint. It does not wait for the new component to start.
func (r *Runner) Replace(b Blueprint) { r.desired.Set(b) }

// Run runs the component of the latest Blueprint until ctx is done.
func (r *Runner) Run(ctx context.Context) error {
	t, unregister, err := newTelemetry(r.cfg)
	defer unregister()
	if err != nil {
		return err
	}
	r.telemetry = t
	var current instance
	stopping := supervise.NewGroup(ctx) // replaced receivers that are finishing their requests
	defer func() {
		r.sockets.Retain(nil)
		r.gate.Close()
		r.stopInstance(current)
		stopping.Wait()
	}()
	f := r.cfg.Factory()
	_, isReceiver := f.(receiver.Factory)
	_, overlaps := f.(otelserver.Overlapping)
	lastLogged := ""
	for retry := (backoff.Backoff{Min: listener.MinBackoff, Max: listener.MaxBackoff}); ctx.Err() == nil; {
		b, changed := r.desired.Get()
		r.sockets.Retain(func(listener.Address) bool { return true })
		if isReceiver && !overlaps {
			r.stopInstance(current)
			current = instance{}
		}
		next, err := r.startInstance(ctx, b)
		if errors.Is(err, listener.ErrOwnPort) {
			r.stopInstance(current)
			current = instance{}
			next, err = r.startInstance(ctx, b)
		}
		r.sockets.Retain(nil)
		r.hasStarted.Store(true)
		r.cfg.Report(err)
		var retryTimer <-chan time.Time
		if err == nil {
			r.gate.Open(next.in)
			if last := current; overlaps {
				stopping.Go(func() { r.stopInstance(last) })
			} else {
				r.stopInstance(last)
			}
			current, lastLogged = next, ""
			retry.Reset()
		} else {
			if err.Error() != lastLogged && ctx.Err() == nil {
				lastLogged = err.Error()
				r.cfg.Log.Error("cannot start, trying again", "err", err)
			}
			retryTimer = time.After(retry.Next())
		}
		select {
		case <-retryTimer:
		case <-changed:
		case <-ctx.Done():
		}
	}
	return nil
}

// startInstance waits for the extensions of b, and then creates and starts its component.
func (r *Runner) startInstance(ctx context.Context, b Blueprint) (instance, error) {
	h := host{extensions: map[component.ID]component.Component{}, report: r.cfg.Report, sockets: &r.sockets, memory: r.cfg.Memory}
	for _, e := range b.Extensions {
		if err := e.waitUntilStarted(ctx); err != nil {
			return instance{}, err
		}
		h.extensions[e.ID] = e.instance.parts[0]
	}
	f := r.cfg.Factory()
	m, err := createInstance(f, component.NewIDWithName(f.Type(), r.cfg.Name), r.telemetry, b.Config, r.cfg.Next.asInput())
	if err != nil {
		return instance{}, err
	}
	return m, m.start(context.WithoutCancel(ctx), h)
}

// stopTimeout is how long a stopping component may take to flush its data.
const stopTimeout = 20 * time.Second

// stopInstance stops a component that no longer receives data.
func (r *Runner) stopInstance(m instance) {
	ctx, cancel := context.WithTimeout(context.Background(), stopTimeout)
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

// Report receives a change of the component's status.
func (h host) Report(e *componentstatus.Event) {
	switch {
	case componentstatus.StatusIsError(e.Status()):
		h.report(cmp.Or(e.Err(), errors.New(e.Status().String())))
	case e.Status() == componentstatus.StatusOK:
		h.report(nil)
	}
}

// An Extension is a component that others refer to by its ID, such as an authenticator.
type Extension struct {
	ID    component.ID
	Needs Needs // of exporters that use it

	instance instance
	log      *slog.Logger
	started  chan struct{}
}

// NewExtension creates an extension without starting it.
func NewExtension(f component.Factory, name string, log *slog.Logger, cfg component.Config) (*Extension, error) {
	t := newNopTelemetry()
	t.Logger = newZapLogger(log)
	e := &Extension{ID: component.NewIDWithName(f.Type(), name), log: log, started: make(chan struct{})}
	var err error
	e.instance, err = createInstance(f, e.ID, t, cfg, Input{})
	return e, err
}

// Run runs the extension until ctx is done.
func (e *Extension) Run(ctx context.Context) error {
	if err := e.instance.start(context.WithoutCancel(ctx), host{report: func(error) {}}); err != nil {
		return err
	}
	close(e.started)
	<-ctx.Done()
	return e.instance.stop(context.WithoutCancel(ctx))
}

// waitUntilStarted waits until the extension can be used.
func (e *Extension) waitUntilStarted(ctx context.Context) error {
	timeout := time.NewTimer(connect.StartTimeout)
	defer timeout.Stop()
	select {
	case <-e.started:
		return nil
	case <-timeout.C:
		return fmt.Errorf("%s %w", e.ID.Name(), connect.ErrNotStarted)
	case <-ctx.Done():
		return ctx.Err()
	}
}
