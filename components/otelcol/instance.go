package otelcol

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"reflect"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"go.opentelemetry.io/collector/component"

	"github.com/divvy-collector/divvy/base/filewatch"
	"github.com/divvy-collector/divvy/base/supervise"
	"github.com/divvy-collector/divvy/components/adapter"
	"github.com/divvy-collector/divvy/deliver/writer"
	"github.com/divvy-collector/divvy/otel"
	"github.com/divvy-collector/divvy/otel/receivers"
	"github.com/divvy-collector/divvy/otel/runner"
	"github.com/divvy-collector/divvy/otel/store"
	"github.com/divvy-collector/divvy/otel/wire"
	kinds "github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry"
)

// An instance runs one upstream component in the pipeline.
type instance struct {
	kinds.Condition
	kind   *kind
	outlet *otel.Outlet
	runner *runner.Runner
	last   instanceSpec

	positions *receivers.Positions // nil unless the kind has a reader

	hasRun atomic.Bool // a start has succeeded
}

// An instanceSpec holds the translated arguments without the outputs. A change of it replaces the
// upstream component.
type instanceSpec struct {
	addedKind  string // the name of a type from a user's program, or ""
	values     values
	files      filewatch.Version
	extensions []*runner.Extension
	signals    [3]bool // whether metrics, logs and traces have a target
}

func (i instanceSpec) equals(other instanceSpec) bool {
	return reflect.DeepEqual(i.values, other.values) &&
		i.files == other.files &&
		slices.Equal(i.extensions, other.extensions) &&
		i.signals == other.signals
}

// buildSpec translates args for the runner and the outlet.
func (k *kind) buildSpec(args any) (runner.Blueprint, instanceSpec, otel.Targets, error) {
	cfg, m, err := k.buildConfig(args)
	to := findOutput(args).buildTargets()
	p := instanceSpec{
		values:     m,
		files:      filewatch.StatArguments(args),
		extensions: findExtensions(reflect.ValueOf(args)),
		signals:    [3]bool{len(to.Metrics) > 0, len(to.Logs) > 0, len(to.Traces) > 0},
	}
	if k.isAdded {
		p.addedKind = k.name
	}
	return runner.Blueprint{Config: cfg, Extensions: p.extensions, Schedule: findSchedule(cfg)}, p, to, err
}

func (k *kind) newInstance(env kinds.Env, args any) (kinds.Instance[any], error) {
	blueprint, p, to, err := k.buildSpec(args)
	if err != nil {
		return nil, err
	}

	i := &instance{kind: k, outlet: &otel.Outlet{Live: env.Live, Flow: env.Flow, Role: k.findRole()}, last: p}
	i.outlet.Set(to)
	if k.makesTotals {
		i.outlet.Node = findNodeLabel(env)
	}

	factory := k.factory
	if k.reader != nil {
		i.positions = receivers.NewPositions(env.Dir)
		factory = k.bindReader(i.positions)
	}
	if k.delegatesDeltas {
		factory = (&deltaBypass{outlet: i.outlet, newFactory: k.factory, node: findNodeLabel(env)}).wrapFactory
	}

	isClusteredGraph := k.pairsSpans && env.Ask != nil
	var s *tailSampler
	var tenantFactory func(otel.Origin) component.Factory
	switch {
	case k.isTailSampler:
		s = newTailSampler(env, i)
		tenantFactory = s.newFactory
	case isClusteredGraph:
		tenantFactory = clusteredGraph{i, env}.newFactory
	case k.holdsData:
		tenantFactory = func(otel.Origin) component.Factory { return factory() }
	}

	metrics, _ := reflect.ValueOf(args).FieldByName("Metrics").Interface().(*debugMetrics)
	i.runner = runner.New(runner.Config{
		Name:     env.ID,
		Factory:  factory,
		Log:      env.Log,
		Registry: env.Registry,
		Next:     i.outlet,
		Report:   i.setHealth,
		Detail:   metrics != nil && !metrics.LowCardinality,
		Stored:   k.hasQueue,
		Memory:   env.Memory,

		TenantFactory: tenantFactory,
	}, blueprint)
	i.runner.Gate().SetNeeds(i.findNeeds)
	i.runner.Gate().SetDemand(i.findDemand)
	i.runner.Gate().ReportTo(env.Supervisor)
	if k.preservesDeltas {
		i.runner.Gate().SetAccumulators(i.outlet.FindAccumulators)
	}

	switch {
	case k.hasQueue:
		return k.newQueuedExporter(env, i)
	case k.isTailSampler:
		s.addJournal(env)
		return s, nil
	case k.isSingleton:
		return newSingleton(env, i, args), nil
	case isClusteredGraph:
		exportInput(env, i.runner.Gate(), k.findRole())
		return clusteredGraph{i, env}, nil
	case !k.isInNamespace("receiver"):
		exportInput(env, i.runner.Gate(), k.findRole())
	}
	return i, nil
}

// findNodeLabel returns the otel.NodeAttribute of this node's totals, or "" without a cluster. It does
// not depend on the present members, so that a total stays in its series when they change.
func findNodeLabel(env kinds.Env) string {
	if env.Ask == nil {
		return ""
	}
	return env.Self
}

// findRole returns the accounting role, which classifies the items that the component does not
// forward at once.
func (k *kind) findRole() otel.Role {
	switch {
	case k.isTailSampler:
		return otel.Holds
	case k.isInNamespace("connector"), k.isInNamespace("exporter"), k.name == "otelcol.processor.interval":
		return otel.Converts
	}
	return otel.Filters
}

// findNeeds returns the Needs of the exporters that the input of a signal reaches.
func (i *instance) findNeeds(s wire.Signal) otel.Needs {
	if i.kind.holdsData || i.kind.isInNamespace("connector") {
		return i.outlet.FindAllNeeds()
	}
	return i.outlet.FindNeeds(s)
}

// findDemand returns the Demand of the destinations that the input of a signal reaches. The input of an
// exporter with a queue is that of its store.Store.
func (i *instance) findDemand(s wire.Signal) telemetry.Demand {
	switch k := i.kind; {
	case k.name == "otelcol.exporter.debug", k.name == "otelcol.exporter.nop":
		return telemetry.NoDemand
	case k.isInNamespace("exporter"):
		return telemetry.NeedsData
	case k.isInNamespace("connector"):
		return max(i.outlet.FindDemand(wire.Metrics), i.outlet.FindDemand(wire.Logs))
	}
	return i.outlet.FindDemand(s)
}

func (i *instance) setHealth(err error) {
	if err != nil {
		i.Fail(err)
		return
	}

	i.hasRun.Store(true)
	i.Set(kinds.Healthy, "running")
}

// HasListened reports whether the component has opened its ports at least once.
func (i *instance) HasListened() bool { return i.hasRun.Load() }

// HasStarted implements component.Listener.
func (i *instance) HasStarted() bool {
	delaysReadiness := i.kind.isInNamespace("receiver") || i.kind.opensPorts()
	return !delaysReadiness || i.runner.HasStarted()
}

// Run runs the component.
func (i *instance) Run(ctx context.Context) error { return i.runner.Run(ctx) }

// startDetached runs the component until stop is called, even if ctx is done. stop waits for the
// component to exit.
func (i *instance) startDetached(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	wg := supervise.NewGroup(ctx)
	wg.Go(func() { _ = i.Run(ctx) })
	return func() {
		cancel()
		wg.Wait()
	}
}

// Update replaces the component, unless only its outputs have changed.
func (i *instance) Update(args any) error {
	blueprint, p, to, err := i.kind.buildSpec(args)
	if err != nil {
		return err
	}

	i.outlet.Set(to)
	same := p.equals(i.last)
	i.last = p
	if !same {
		i.runner.Replace(blueprint)
		if i.kind.compiles {
			i.outlet.Flow.Ledger().RemoveSteps() // the steps of the old statements
		}
	}
	return nil
}

// A queuedExporter is an instance behind a store.Store, which queues its data on disk.
type queuedExporter struct {
	adapter.Delivery
	instance *instance
	store    *store.Store
}

func (k *kind) newQueuedExporter(env kinds.Env, i *instance) (kinds.Instance[any], error) {
	s := store.New(store.Config{
		URL:      i.last.describeEndpoint(),
		Dir:      env.Dir,
		Log:      env.Log,
		Registry: env.Registry,
		Drain:    env.Drain,
		Live:     env.Live,
		Flow:     env.Flow,
		Cluster:  adapter.NewCluster(env),

		HasFinalRejections: k.isAdded,
	}, i.runner.Gate(), i.last.buildStoreSettings())

	exportInput(env, s.Gate(), otel.Queues)
	return &queuedExporter{adapter.Delivery{DeliveryEngine: s, ID: env.ID, Items: "items"}, i, s}, nil
}

// describeEndpoint returns the exporter's destination for display.
func (i instanceSpec) describeEndpoint() string {
	url, _ := i.values["endpoint"].(string)
	if i.addedKind != "" {
		return cmp.Or(url, i.addedKind)
	}
	if brokers, ok := i.values["brokers"].([]string); ok {
		return "kafka://" + cmp.Or(brokers...)
	}
	if port, ok := i.values["port"]; ok {
		return "syslog://" + net.JoinHostPort(strings.Trim(url, "[]"), fmt.Sprint(port))
	}
	return url
}

// hashDestination returns the hash by which a peer that runs 0.6.0 compares exporters.
func (i instanceSpec) hashDestination() string {
	headers := map[string]string{}
	all, _ := i.values["headers"].(values)
	for name, value := range all {
		headers[name] = fmt.Sprint(value)
	}

	var urls []string
	for _, name := range signalEndpoints {
		url, _ := i.values[name].(string)
		urls = append(urls, url)
	}

	var topics []string // with their encodings
	if i.values["brokers"] != nil {
		topics = []string{fmt.Sprint(i.values["logs"], i.values["metrics"], i.values["traces"])}
	}

	return writer.HashDestination(i.describeEndpoint(), headers, append(urls, topics...)...)
}

// buildStoreSettings derives the store's settings from the sending_queue and retry_on_failure
// blocks.
func (i instanceSpec) buildStoreSettings() store.Settings {
	queue, _ := i.values["sending_queue"].(values)
	retry, _ := i.values["retry_on_failure"].(values)

	s := store.Settings{
		Lanes:      10,
		MinBackoff: 5 * time.Second,
		MaxBackoff: 30 * time.Second,
		Needs:      runner.NeedsOf(i.extensions),
		Batching:   readBatching(i.values),
	}
	s.Needs.Headers = append(s.Needs.Headers, listKafkaHeaders(i.values)...)
	s.URL = i.describeEndpoint()
	s.Account = i.describeAccount()
	s.Destination = i.hashDestination()
	s.MaxBytes, _ = queue[maxBytes.name].(int64)

	if n, ok := queue["num_consumers"].(int64); ok {
		s.Lanes = int(n)
	}
	if d, ok := retry["initial_interval"].(time.Duration); ok && d > 0 {
		s.MinBackoff = d
	}
	if d, ok := retry["max_interval"].(time.Duration); ok && d > 0 {
		s.MaxBackoff = d
	}
	return s
}

// Run accepts and delivers data until ctx is done, then drains the queue. The instance outlives the
// store, which needs it for draining.
func (e *queuedExporter) Run(ctx context.Context) error {
	defer e.instance.startDetached(ctx)()
	return e.store.Run(ctx)
}

// Update replaces the instance. Queued data is sent to the new destination.
func (e *queuedExporter) Update(args any) error {
	if err := e.instance.Update(args); err != nil {
		return err
	}
	e.store.Configure(e.instance.last.buildStoreSettings())
	return nil
}

// Health returns the instance's health if it is unhealthy, and otherwise the delivery health.
func (e *queuedExporter) Health() kinds.Health {
	if h := e.instance.Health(); h.State == kinds.Unhealthy {
		return h
	}
	return e.Delivery.Health()
}
