package balance

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/divvy-collector/divvy/internal/supervise"
	"github.com/divvy-collector/divvy/otel"
)

// A member is one of those who share the data: a log, and an exporter to it.
//
//	data ─► store ─► gate ─► runner: the exporter     while it serves
//	                   └───► the Balancer again       when it has left
type member struct {
	name, dir  string
	log        *slog.Logger
	store      *otel.Store
	gate       *otel.Gate
	collectors *collectorList
	registry   prometheus.Registerer // leads to meters
	failure    atomic.Pointer[error] // of the exporter's start
	redirected bool                  // the gate leads to the Balancer; only its Run uses this
	stop       func()                // delivers what is left as far as possible, and returns when nothing runs

	address     string       // guarded by mu of the Balancer, as is the next
	runner      *otel.Runner // nil: it has not served yet
	startRunner func(*otel.Runner)
}

// startMember starts the log of a member.
func (b *Balancer) startMember(name string) *member {
	m := &member{
		name: name, dir: memberDir(b.cfg.Dir, name), log: b.cfg.Log.With("member", name), gate: otel.NewGate(name),
		collectors: &collectorList{},
	}
	m.registry = prometheus.WrapRegistererWith(prometheus.Labels{"member": name}, m.collectors)
	m.store = otel.NewStore(otel.StoreConfig{
		URL: name, Dir: m.dir, Log: m.log, Registry: m.registry, Drain: b.cfg.Drain, Live: b.cfg.Live, Flow: b.cfg.Flow,
		Quota: b.quota, Cluster: connectMember(b.cfg.Cluster, name), Unordered: true,
	}, m.gate, b.settings.Store)

	root := supervise.NewContext(context.Background(), b.supervisor.Load())
	ctx, cancel := context.WithCancel(root)
	exporterCtx, cancelExporter := context.WithCancel(root)
	store, exporter := supervise.NewGroup(root), supervise.NewGroup(root)
	store.Go(func() { _ = m.store.Run(ctx) })
	m.startRunner = func(r *otel.Runner) { exporter.Go(func() { _ = r.Run(exporterCtx) }) }
	m.stop = sync.OnceFunc(func() {
		cancel()
		store.Wait() // it needs the exporter for what is left
		cancelExporter()
		exporter.Wait()
	})
	return m
}

// deliverTo has the log delivered to the member at an address.
func (m *member) deliverTo(address string, b *Balancer) {
	opens := m.runner == nil || m.redirected
	if m.runner == nil {
		outlet := &otel.Outlet{} // an exporter sends to no component
		outlet.Set(otel.Targets{})
		m.runner = otel.NewRunner(otel.Config{
			Name: b.cfg.Name + "/" + m.name, Factory: b.cfg.Factory, Log: m.log, Registry: m.registry, Next: outlet, Stored: true,
			Report: func(err error) { m.failure.Store(&err) },
		}, b.settings.Exporter(address))
		m.startRunner(m.runner)
	} else if m.address != address {
		m.runner.Replace(b.settings.Exporter(address))
	}
	m.address, m.redirected = address, false
	if opens {
		m.gate.Open(otel.Input{Encoded: m.runner.Gate().Post})
	}
}

// redirectQueue has the log delivered to those who own now what is in it.
func (m *member) redirectQueue(others otel.Input) {
	if !m.redirected {
		m.redirected = true
		m.gate.Open(others)
	}
}

// isEmpty reports whether the log is open and all that was in it is delivered.
func (m *member) isEmpty() bool {
	if !m.store.Opened() {
		return false
	}
	for _, s := range m.store.Status() {
		if s.Backlog+s.Apart > 0 {
			return false
		}
	}
	return true
}
