package runner

import (
	"context"
	"slices"
	"sync"
	"time"

	"go.opentelemetry.io/collector/client"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/divvy-collector/divvy/base/supervise"
	"github.com/divvy-collector/divvy/base/syncs"
	"github.com/divvy-collector/divvy/otel"
)

const (
	// maxTenants bounds the instances of a component, because senders choose their metadata. It leaves
	// room for the gateway of a large backend.
	maxTenants = 10_000

	// tenantBytes is the estimated memory of an instance without data, mostly the stacks of its goroutines.
	tenantBytes = 64 << 10

	// minIdle is how long a tenant must have been idle to make room for others. By default,
	// deltatocumulative forgets its totals after that time anyway.
	minIdle = 5 * time.Minute
)

var errTooManyTenants = status.Errorf(codes.Unavailable, "a component holds the data of %d tenants already; "+
	"its exporters must forward no header that differs for each request", maxTenants)

// A tenantSet keeps the data of tenants apart in a component that holds or merges data. It is safe for
// concurrent use.
//
//	Gate ─► no Origin ─► instance of the main Runner ───────────────────────► Outlet
//	    └─► an Origin ─► Gate ─► instance of its Runner ─► restore the Origin ─┘
//
// All Runners follow the same Blueprint. A tenant starts with its first data. It stops, and so flushes
// its data, when the Needs change or when it is idle and there is no room for a new one.
//
// Invariant: the instances of one Origin never run in two Runners at once.
type tenantSet struct {
	ctx      context.Context // of Run
	main     *Runner
	running  *supervise.Group
	creating sync.Mutex // serialises the factories, which may write defaults to the shared configuration

	mu      sync.Mutex
	needs   otel.Needs // by which the origins were extracted
	tenants map[otel.Origin]*tenant
}

type tenant struct {
	gate     *otel.Gate
	lastUsed time.Time
	cancel   func()        // nil: it is stopping
	stopped  chan struct{} // closed when it has left the set
}

func newTenantSet(ctx context.Context, main *Runner) *tenantSet {
	return &tenantSet{
		ctx:     ctx,
		main:    main,
		running: supervise.NewGroup(ctx),
		needs:   main.cfg.Next.FindAllNeeds(),
		tenants: map[otel.Origin]*tenant{},
	}
}

// newInstance creates the instance of a tenant. That without an origin passes the data of the others on.
func (s *tenantSet) newInstance(o otel.Origin, settings instanceSettings) (instance, error) {
	s.creating.Lock()
	defer s.creating.Unlock()

	if o != "" {
		next := &settings.next
		next.Metrics = restoreOrigin(o, next.Metrics)
		next.Logs = restoreOrigin(o, next.Logs)
		next.Traces = restoreOrigin(o, next.Traces)
		next.Validated = restoreOrigin(o, next.Validated)
		return createInstance(s.main.cfg.TenantFactory(o), settings)
	}

	inst, err := createInstance(s.main.cfg.TenantFactory(o), settings)
	inst.in = otel.Input{
		Metrics:   routeToTenant(s, inst.in.Metrics, (*otel.Gate).Metrics),
		Logs:      routeToTenant(s, inst.in.Logs, (*otel.Gate).Logs),
		Traces:    routeToTenant(s, inst.in.Traces, (*otel.Gate).Traces),
		Validated: routeToTenant(s, inst.in.Forward, (*otel.Gate).Forward),
	}
	return inst, err
}

// An originKey marks a context that has the metadata of an Origin.
type originKey struct{}

// restoreOrigin returns next for the data of one tenant. Data that was not held keeps all metadata of its request.
func restoreOrigin[D any](o otel.Origin, next func(context.Context, D) error) func(context.Context, D) error {
	if next == nil {
		return nil
	}

	return func(ctx context.Context, data D) error {
		if ctx.Value(originKey{}) != o {
			ctx = o.Restore(ctx)
		}
		return next(ctx, data)
	}
}

// routeToTenant returns a function that passes data to the Gate of its tenant, or else to main.
func routeToTenant[D any](
	s *tenantSet, main func(context.Context, D) error, send func(*otel.Gate, context.Context, D) error,
) func(context.Context, D) error {
	if main == nil {
		return nil
	}

	return func(ctx context.Context, data D) error {
		o := s.extractOrigin(ctx)
		if o == "" {
			return main(ctx, data)
		}

		gate, err := s.ensureTenant(ctx, o)
		if err != nil {
			return err
		}
		return send(gate, context.WithValue(ctx, originKey{}, o), data)
	}
}

// extractOrigin returns the Origin of a request under the current Needs.
func (s *tenantSet) extractOrigin(ctx context.Context) otel.Origin {
	if !hasMetadata(client.FromContext(ctx)) {
		return ""
	}
	return s.refreshNeeds().ExtractOrigin(ctx)
}

func hasMetadata(info client.Info) bool {
	for range info.Metadata.Keys() {
		return true
	}
	return info.Auth != nil
}

// refreshNeeds returns the current Needs. If they have changed, all instances start again: the old ones
// would get no more data, but continue to send their last totals beside the new ones.
func (s *tenantSet) refreshNeeds() otel.Needs {
	s.mu.Lock()
	defer s.mu.Unlock()

	needs := s.main.cfg.Next.FindAllNeeds()
	if !slices.Equal(needs.Headers, s.needs.Headers) || !slices.Equal(needs.Attributes, s.needs.Attributes) {
		s.needs = needs
		s.stopIdleLocked(0)
		syncs.Notify(s.main.restart)
	}
	return needs
}

// ensureTenant returns the Gate of a tenant, and starts the tenant if it is new. It waits for one that
// is stopping.
func (s *tenantSet) ensureTenant(ctx context.Context, o otel.Origin) (*otel.Gate, error) {
	s.mu.Lock()
	defer s.mu.Unlock()

	for t := s.tenants[o]; t != nil; t = s.tenants[o] {
		if t.cancel != nil {
			t.lastUsed = time.Now()
			return t.gate, nil
		}

		s.mu.Unlock()
		select {
		case <-t.stopped:
		case <-ctx.Done():
		}
		s.mu.Lock()

		if err := ctx.Err(); err != nil {
			return nil, err
		}
	}

	if err := s.admitLocked(o); err != nil {
		return nil, err
	}
	return s.startLocked(o), nil
}

// admitLocked returns a temporary error if there is no room for a new tenant. The caller must hold mu.
func (s *tenantSet) admitLocked(o otel.Origin) error {
	account := s.main.cfg.Memory
	if len(s.tenants) >= maxTenants && s.stopIdleLocked(minIdle) == 0 {
		account.NoteRejectedSeries(errTooManyTenants)
		return errTooManyTenants
	}

	if err := account.AdmitSeries(tenantBytes + len(o)); err != nil {
		s.stopIdleLocked(minIdle)
		return otel.ConvertRequestError(err).Err()
	}
	return nil
}

// startLocked starts a tenant. The main Runner reports the health of all. The caller must hold mu.
func (s *tenantSet) startLocked(o otel.Origin) *otel.Gate {
	r := &Runner{
		cfg:       s.main.cfg,
		desired:   s.main.desired,
		gate:      otel.NewGate(s.main.cfg.Name).ReportTo(s.running.Supervisor()),
		telemetry: s.main.telemetry,
		tenants:   s,
		origin:    o,
	}
	r.cfg.Report = func(error) {}

	ctx, cancel := context.WithCancel(s.ctx)
	t := &tenant{gate: r.gate, lastUsed: time.Now(), cancel: cancel, stopped: make(chan struct{})}
	s.tenants[o] = t

	s.running.Go(func() {
		r.runInstances(ctx)

		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.tenants, o)
		close(t.stopped)
	})
	return t.gate
}

// stopIdleLocked begins to stop the tenants that have had no data for the given time, and counts them.
// The caller must hold mu.
func (s *tenantSet) stopIdleLocked(idle time.Duration) (count int) {
	now := time.Now()
	for _, t := range s.tenants {
		if t.cancel != nil && now.Sub(t.lastUsed) >= idle {
			t.cancel()
			t.cancel = nil
			count++
		}
	}
	return count
}
