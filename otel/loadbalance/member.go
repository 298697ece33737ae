package loadbalance

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/supervise"
	"github.com/divvy-collector/divvy/otel"
	"github.com/divvy-collector/divvy/otel/runner"
	"github.com/divvy-collector/divvy/otel/store"
)

// A member is the queue and the exporter for one destination.
//
//	data ─► store ─► gate ─► runner: the exporter     while it serves
//	                   └───► the Balancer again       when it has left
type member struct {
	name, dir  string
	log        *slog.Logger
	store      *store.Store
	gate       *otel.Gate
	collectors *collectorList
	registry   prometheus.Registerer // adds to collectors
	failure    atomic.Pointer[error] // of the exporter's start
	redirected bool                  // the gate routes to the Balancer; only its Run uses this
	stop       func()                // drains the queue as far as possible, and waits for all goroutines

	address     string         // Balancer.mu guards address and runner
	runner      *runner.Runner // nil: it has not served yet
	startRunner func(*runner.Runner)
}

// startMember starts the queue of a member.
func (b *Balancer) startMember(name string) *member {
	m := &member{
		name:       name,
		dir:        memberDir(b.cfg.Dir, name),
		log:        b.cfg.Log.With("member", name),
		gate:       otel.NewGate(name),
		collectors: &collectorList{},
	}
	m.registry = prometheus.WrapRegistererWith(prometheus.Labels{"member": name}, m.collectors)

	m.store = store.New(store.Config{
		URL:       name,
		Dir:       m.dir,
		Log:       m.log,
		Registry:  m.registry,
		Drain:     b.cfg.Drain,
		Live:      b.cfg.Live,
		Flow:      b.cfg.Flow,
		Quota:     b.quota,
		Cluster:   connectMember(b.cfg.Cluster, name),
		Unordered: true,
	}, m.gate, b.settings.Store)

	root := supervise.NewContext(context.Background(), b.supervisor.Load())
	root = accounting.NewContext(root, b.ledger.Load())
	ctx, cancel := context.WithCancel(root)
	exporterCtx, cancelExporter := context.WithCancel(root)
	queue := supervise.NewGroup(root)
	exporter := supervise.NewGroup(root)
	queue.Go(func() { _ = m.store.Run(ctx) })

	m.startRunner = func(r *runner.Runner) { exporter.Go(func() { _ = r.Run(exporterCtx) }) }
	m.stop = sync.OnceFunc(func() {
		cancel()
		queue.Wait() // draining needs the exporter
		cancelExporter()
		exporter.Wait()
	})
	return m
}

// deliverTo connects the queue to an exporter for the address.
func (m *member) deliverTo(address string, b *Balancer) {
	opens := m.runner == nil || m.redirected

	if m.runner == nil {
		outlet := &otel.Outlet{} // an exporter sends to no component
		outlet.Set(otel.Targets{})
		m.runner = runner.New(runner.Config{
			Name:     b.cfg.Name + "/" + m.name,
			Factory:  b.cfg.Factory,
			Log:      m.log,
			Registry: m.registry,
			Next:     outlet,
			Stored:   true,
			Report:   func(err error) { m.failure.Store(&err) },
		}, b.settings.Exporter(address))
		m.startRunner(m.runner)
	} else if m.address != address {
		m.runner.Replace(b.settings.Exporter(address))
	}

	m.address = address
	m.redirected = false
	if opens {
		m.gate.Open(otel.Input{Encoded: m.runner.Gate().Post})
	}
}

// redirectQueue delivers the queued data to its new owners.
func (m *member) redirectQueue(others otel.Input) {
	if !m.redirected {
		m.redirected = true
		m.gate.Open(others)
	}
}

// isEmpty reports whether the queue is open and all its data is delivered.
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
