package runner

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.opentelemetry.io/collector/component"

	"github.com/divvy-collector/divvy/base/backoff"
	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/base/listener"
	"github.com/divvy-collector/divvy/base/memory"
	"github.com/divvy-collector/divvy/otel"
	"github.com/divvy-collector/divvy/otel/instrument"
)

// Config holds the settings that are fixed while a Runner runs.
type Config struct {
	Name     string                   // of the component
	Factory  func() component.Factory // called for each instance, since factories cache their components
	Log      *slog.Logger
	Registry prometheus.Registerer
	Detail   bool            // request metrics have a series for each peer
	Stored   bool            // a store.Store counts dropped items, so failed attempts are not counted
	Next     *otel.Outlet    // the output of the component
	Report   func(error)     // receives the component's error, or nil when it is healthy
	Memory   *memory.Account // the component gets it from its host

	// TenantFactory replaces Factory for a component that holds or merges data, which then has an
	// instance for each tenant: see tenantSet. It may be nil.
	TenantFactory func(otel.Origin) component.Factory
}

// A Blueprint is the replaceable configuration of a component.
type Blueprint struct {
	Config     component.Config
	Extensions []*Extension // referenced by Config
	Schedule   Schedule
}

// A Runner runs one component, and replaces it when its Blueprint changes.
type Runner struct {
	cfg     Config
	desired *cell.Cell[Blueprint]
	gate    *otel.Gate

	telemetry  component.TelemetrySettings // set by Run
	sockets    listener.Sockets
	hasStarted atomic.Bool

	// These are set if the component has a TenantFactory.
	tenants *tenantSet
	origin  otel.Origin   // of the data that this Runner gets
	restart chan struct{} // signalled to replace the instance; nil unless origin is empty
}

// New returns a Runner that does not run yet.
func New(cfg Config, b Blueprint) *Runner {
	r := &Runner{cfg: cfg, desired: cell.New(b), gate: otel.NewGate(cfg.Name)}
	if cfg.Stored {
		r.gate.SetExporterID(component.NewIDWithName(cfg.Factory().Type(), cfg.Name).String())
	}
	return r
}

// Gate returns the Gate of the component. It stays the same when the component is replaced.
func (r *Runner) Gate() *otel.Gate { return r.gate }

// HasStarted reports whether Run has tried to start the component.
func (r *Runner) HasStarted() bool { return r.hasStarted.Load() }

// Replace sets a new Blueprint. It does not wait for the new component to start.
func (r *Runner) Replace(b Blueprint) { r.desired.Set(b) }

// Run runs the component of the latest Blueprint until ctx is done.
func (r *Runner) Run(ctx context.Context) error {
	cfg := instrument.Config{Log: r.cfg.Log, Registry: r.cfg.Registry, Detail: r.cfg.Detail, Stored: r.cfg.Stored}
	if r.cfg.Next != nil {
		cfg.Ledger = r.cfg.Next.Flow.Ledger()
	}
	t, unregister, err := instrument.NewTelemetry(cfg)
	defer unregister()
	if err != nil {
		return err
	}
	r.telemetry = t

	if r.cfg.TenantFactory != nil {
		r.tenants = newTenantSet(ctx, r)
		r.restart = make(chan struct{}, 1)
		defer r.tenants.running.Wait()
	}
	r.runInstances(ctx)
	return nil
}

// runInstances runs an instance for each Blueprint in turn, until ctx is done.
func (r *Runner) runInstances(ctx context.Context) {
	replacer := newReplacer(ctx, r.cfg.Factory(), &r.sockets, r.cfg.Log)
	defer replacer.close()
	defer r.gate.Close()

	lastLogged := ""
	replacements := 0 // of overdue instances, since the last collection
	retry := backoff.Backoff{Min: listener.MinBackoff, Max: listener.MaxBackoff}
	for ctx.Err() == nil {
		b, changed := r.desired.Get()
		status := &instanceStatus{report: r.cfg.Report}
		watch := newWatchdog(b.Schedule, status, replacements)
		next, err := replacer.startNext(func() (instance, error) { return r.startInstance(ctx, b, watch) })
		r.hasStarted.Store(true)
		status.finishStart(err)

		var retryTimer <-chan time.Time
		if err == nil {
			r.redirectCalls(replacer.current, next)
			replacer.commit(next)
			lastLogged = ""
			retry.Reset()
		} else {
			if err.Error() != lastLogged && ctx.Err() == nil {
				lastLogged = err.Error()
				r.cfg.Log.Error("cannot start, trying again", "err", err)
			}
			retryTimer = time.After(retry.Next())
		}

		isOverdue := false
		select {
		case <-watch.overdue:
			isOverdue = true
		case <-retryTimer:
		case <-changed:
		case <-r.restart:
		case <-ctx.Done():
		}

		if watch.hasCollected.Load() || watch.timer == nil {
			replacements = 0
		}
		if isOverdue {
			r.cfg.Log.Warn("replacing the receiver, because its collection is overdue", "grace_period", watch.grace)
			status.mute()
			replacer.abandonCurrent()
			replacements++
		}
	}
}

// callGracePeriod is twice the default timeout of the Collector's exporters, so that a reload repeats no
// healthy request.
const callGracePeriod = 10 * time.Second

// redirectCalls routes new calls to next, and waits for those to last. It cancels an exporter that keeps
// retrying, perhaps at an address that next corrects.
func (r *Runner) redirectCalls(last, next instance) {
	if last.cancelCalls != nil {
		defer time.AfterFunc(callGracePeriod, last.cancelCalls).Stop()
	}
	r.gate.Open(next.in)
}

// startInstance waits for the extensions of b, and then creates and starts its component.
func (r *Runner) startInstance(ctx context.Context, b Blueprint, watch *watchdog) (instance, error) {
	h := instanceHost{
		Demander:   r.cfg.Next,
		extensions: map[component.ID]component.Component{},
		onStatus:   watch.status.set,
		sockets:    &r.sockets,
		memory:     r.cfg.Memory,
	}
	for _, e := range b.Extensions {
		if err := e.waitUntilStarted(ctx); err != nil {
			return instance{}, err
		}
		h.extensions[e.ID] = e.instance.parts[0]
	}

	inst, err := r.newInstance(b, watch.watchOutput(r.cfg.Next.AsInput()))
	if err != nil {
		return instance{}, err
	}

	inst.mayHang = b.Schedule.Interval > 0
	return inst, inst.start(context.WithoutCancel(ctx), h)
}

// newInstance creates the component of b without starting it.
func (r *Runner) newInstance(b Blueprint, next otel.Input) (instance, error) {
	f := r.cfg.Factory()
	settings := instanceSettings{
		id:        component.NewIDWithName(f.Type(), r.cfg.Name),
		telemetry: r.telemetry,
		config:    b.Config,
		next:      next,
	}

	if r.tenants != nil {
		return r.tenants.newInstance(r.origin, settings)
	}
	return createInstance(f, settings)
}
