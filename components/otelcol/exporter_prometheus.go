package otelcol

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"os"
	"sync"
	"time"

	"go.opentelemetry.io/collector/pdata/pmetric"
	"golang.org/x/time/rate"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/supervise"
	"github.com/divvy-collector/divvy/components/args"
	"github.com/divvy-collector/divvy/metrics/otlp"
	"github.com/divvy-collector/divvy/metrics/receive"
	"github.com/divvy-collector/divvy/otel"
	kinds "github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/live"
)

// exporterPrometheus returns the component type otelcol.exporter.prometheus.
func exporterPrometheus() kinds.Kind {
	return kinds.Of[prometheusArguments, consumerExports]("otelcol.exporter.prometheus", newPrometheusExporter).
		As(accounting.RoleConverter, kinds.RunsOffline).Shows(live.Metrics)
}

// prometheusArguments are the arguments of otelcol.exporter.prometheus.
type prometheusArguments struct {
	ForwardTo  []args.Receiver `alloy:"forward_to,attr"`
	TargetInfo bool            `alloy:"include_target_info,attr,optional"`
	ScopeInfo  bool            `alloy:"include_scope_info,attr,optional"`

	// ScopeLabels adds the scope to each series, but only if it is set explicitly. The documented
	// default has no effect in Alloy, so applying it would change the identity of every series.
	ScopeLabels *bool `alloy:"include_scope_labels,attr,optional"`

	GCFrequency         time.Duration `alloy:"gc_frequency,attr,optional"` // idle time after which a series expires
	MetricSuffixes      bool          `alloy:"add_metric_suffixes,attr,optional"`
	ResourceLabels      bool          `alloy:"resource_to_telemetry_conversion,attr,optional"`
	HonorMetadata       bool          `alloy:"honor_metadata,attr,optional"`
	NativeHistograms    bool          `alloy:"convert_classic_histograms_to_nhcb,attr,optional"`
	IdentifyingResource bool          `alloy:"keep_identifying_resource_attributes,attr,optional"`

	Namespace     string        `alloy:"namespace,attr,optional"`
	LikeCollector bool          `alloy:"collector_compatibility,attr,optional"`
	KeepTenant    bool          `alloy:"keep_tenant,attr,optional"`
	StartZeros    bool          `alloy:"start_timestamp_zero_ingestion,attr,optional"`
	Debug         *debugMetrics `alloy:"debug_metrics,block,optional"` // no effect: the component has no debug metrics
}

// SetToDefault sets the documented defaults.
func (a *prometheusArguments) SetToDefault() {
	*a = prometheusArguments{TargetInfo: true, GCFrequency: 5 * time.Minute, MetricSuffixes: true}
}

// Validate reports an invalid gc_frequency.
func (a *prometheusArguments) Validate() error {
	if a.GCFrequency <= 0 {
		return errors.New("gc_frequency must be greater than 0")
	}
	return nil
}

// buildSettings returns the translator's settings.
func (a *prometheusArguments) buildSettings() otlp.Settings {
	host, _ := os.Hostname() // without it, every host.name counts as that of a sender
	return otlp.Settings{
		TargetInfo:       a.TargetInfo,
		ScopeInfo:        a.ScopeInfo,
		Suffixes:         a.MetricSuffixes,
		ResourceLabels:   a.ResourceLabels,
		ScopeLabels:      a.ScopeLabels != nil && *a.ScopeLabels,
		IdentifyingInfo:  a.IdentifyingResource,
		NativeHistograms: a.NativeHistograms,
		Namespace:        a.Namespace,
		KeepTenant:       a.KeepTenant,
		CollectorLabels:  a.LikeCollector,
		Host:             host,
	}
}

// A prometheusExporter forwards OTLP metrics as samples.
type prometheusExporter struct {
	env      kinds.Env
	gate     *otel.Gate
	receiver *receive.Receiver
	cache    *otlp.Cache
	sums     otlp.Sums // of metrics with delta temporality

	// ordering is a semaphore that is held from the computation of totals until they are appended.
	ordering chan struct{}

	collisions       otlp.Collisions
	collisionWarning rate.Sometimes

	mu       sync.Mutex
	settings otlp.Settings
	logged   map[string]bool // conversion errors that were already logged
}

// maxCacheBytes bounds the cache of labels, whose text is mostly shared with the receive.Receiver.
const maxCacheBytes = 512 << 20

func newPrometheusExporter(env kinds.Env, a prometheusArguments) (kinds.Instance[prometheusArguments], error) {
	p := &prometheusExporter{
		env:              env,
		gate:             otel.NewGate(env.ID),
		ordering:         make(chan struct{}, 1),
		collisionWarning: rate.Sometimes{Interval: time.Hour},
		settings:         a.buildSettings(),
		logged:           map[string]bool{},
	}

	p.sums.Memory = env.Memory
	if !env.IsTrial { // a trial has no predecessor, and shows the times of its input
		p.sums.Started = time.Now()
	}
	p.sums.SetSettings(p.settings)
	p.cache = otlp.NewCache(int(min(maxCacheBytes, env.Memory.Limit()/16)), &p.collisions)

	var err error
	p.receiver, err = receive.New(p.buildConfig(a), telemetry.Fanout(args.Sinks(a.ForwardTo)))
	if err != nil {
		return nil, err
	}

	p.gate.SetAccumulators(func() []otel.Accumulator { return []otel.Accumulator{&p.sums} })
	env.Flow.Ledger().MarkCreated(accounting.Samples)
	exportInput(env, p.gate, otel.Converts)
	return p, nil
}

func (p *prometheusExporter) buildConfig(a prometheusArguments) receive.Config {
	return receive.Config{
		Name:       p.env.ID,
		Metadata:   a.HonorMetadata,
		StartZeros: a.StartZeros,
		Idle:       a.GCFrequency,
		Log:        p.env.Log,
		Registry:   p.env.Registry,
		Live:       p.env.Live,
		Flow:       p.env.Flow,
		Memory:     p.env.Memory,
	}
}

// Run accepts metrics until ctx is done.
func (p *prometheusExporter) Run(ctx context.Context) error {
	group := supervise.NewGroup(ctx)
	defer group.Wait()
	group.Go(func() { p.runMaintenance(ctx) })

	p.gate.Open(otel.Input{Metrics: p.consumeMetrics, Validated: p.consumeRequest})
	defer p.gate.Close()
	p.receiver.Run(ctx)
	return nil
}

// collisionWarning describes cumulative streams that share an output series, and the remedies.
const collisionWarning = "several cumulative streams write the same series, so its values are wrong. " +
	"After otelcol.connector.spanmetrics, " +
	"set its resource_metrics_key_attributes to the attributes that identify a service. " +
	"Otherwise give each process its own service.instance.id, " +
	"or set resource_to_telemetry_conversion or include_scope_labels"

func (p *prometheusExporter) warnAboutCollisions(d pmetric.Metrics) {
	if metric := p.collisions.Observe(d, p.loadSettings(), time.Now()); metric != "" {
		p.collisionWarning.Do(func() { p.env.Log.Warn(collisionWarning, "metric", metric) })
	}
}

// ListPushed serves divvy fleet why: see receive.Receiver.ListPushed.
func (p *prometheusExporter) ListPushed() iter.Seq[receive.Push] {
	return p.receiver.ListPushed()
}

// Health shows the warning about collisions. The state stays healthy, because other series are correct.
func (p *prometheusExporter) Health() kinds.Health {
	if metric := p.collisions.FindRecent(time.Now()); metric != "" {
		return kinds.Health{State: kinds.Healthy, Message: fmt.Sprintf("metric %q: %s", metric, collisionWarning)}
	}
	return kinds.Health{State: kinds.Healthy, Message: "started"}
}

// runMaintenance writes idle totals again and expires the cache, until ctx is done.
func (p *prometheusExporter) runMaintenance(ctx context.Context) {
	tick := time.NewTicker(time.Minute)
	defer tick.Stop()
	expiry := time.NewTicker(150 * time.Second) // SDKs send every minute
	defer expiry.Stop()

	for {
		select {
		case <-ctx.Done():
			return
		case <-expiry.C:
			p.cache.Expire()
		case <-tick.C:
			p.repeatTotals(ctx)
		}
	}
}

// repeatTotals writes all totals that are idle.
func (p *prometheusExporter) repeatTotals(ctx context.Context) {
	// The time is fixed, so that the loop ends even if the sink is slow.
	now := time.Now()
	for hasMore := true; hasMore && ctx.Err() == nil; {
		err := p.writeTotals(ctx, func() pmetric.Metrics {
			d := p.sums.Repeat(now)
			hasMore = d.ResourceMetrics().Len() > 0
			return d
		})
		if err != nil && ctx.Err() == nil {
			p.env.Log.Warn("totals not repeated", "err", err)
		}
	}
}

// Update replaces the arguments.
func (p *prometheusExporter) Update(a prometheusArguments) error {
	if err := p.receiver.Update(p.buildConfig(a), telemetry.Fanout(args.Sinks(a.ForwardTo))); err != nil {
		return err
	}
	p.sums.SetSettings(a.buildSettings())

	p.mu.Lock()
	defer p.mu.Unlock()
	p.settings = a.buildSettings()
	return nil
}

func (p *prometheusExporter) loadSettings() otlp.Settings {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.settings
}

// A commitFunc waits until the sink has committed the appended samples.
type commitFunc = func(context.Context) error

// writeMetrics returns once the samples of d are committed.
func (p *prometheusExporter) writeMetrics(ctx context.Context, d pmetric.Metrics) error {
	commit, err := p.appendMetrics(ctx, d, p.loadSettings())
	if err != nil {
		return err
	}
	return commit(ctx)
}

// writeTotals is writeMetrics for the result of compute. Concurrent calls append their results in
// the order of the computations, and wait for the commit concurrently.
func (p *prometheusExporter) writeTotals(ctx context.Context, compute func() pmetric.Metrics) error {
	commit, err := p.appendTotals(ctx, compute)
	if err != nil || commit == nil {
		return err
	}
	return commit(ctx)
}

// appendTotals appends the zeros of new totals and then the result of compute. The commitFunc is
// nil if that result is empty.
func (p *prometheusExporter) appendTotals(ctx context.Context, compute func() pmetric.Metrics) (commitFunc, error) {
	select {
	case p.ordering <- struct{}{}:
		defer func() { <-p.ordering }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}

	d := compute()
	settings := p.loadSettings()
	if d.ResourceMetrics().Len() == 0 {
		return nil, nil
	}

	// Info series may already have samples that are later than the zeros.
	withoutInfo := settings
	withoutInfo.TargetInfo = false
	withoutInfo.ScopeInfo = false
	err := p.sums.StoreZeros(func(zeros pmetric.Metrics) error {
		_, err := p.appendMetrics(ctx, zeros, withoutInfo) // the commit of d includes them
		return err
	})
	if err != nil {
		return nil, err
	}

	return p.appendMetrics(ctx, d, settings)
}

// appendMetrics converts d and appends its samples.
func (p *prometheusExporter) appendMetrics(
	ctx context.Context, d pmetric.Metrics, settings otlp.Settings,
) (commitFunc, error) {
	request, err := otlp.Convert(ctx, d, settings)
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	if err != nil {
		p.reportDropped(err)
	}
	return p.receiver.Append(request)
}

// maxLogged bounds how many metrics are named in the log.
const maxLogged = 100

// reportDropped logs once why items are dropped. It counts one, since the translator gives no number.
func (p *prometheusExporter) reportDropped(err error) {
	p.env.Flow.Ledger().AddFailed(accounting.Samples, 1, accounting.Failure{Error: err.Error()})

	p.mu.Lock()
	defer p.mu.Unlock()
	if text := err.Error(); !p.logged[text] && len(p.logged) < maxLogged {
		p.logged[text] = true
		p.env.Log.Warn("metrics dropped: they cannot be converted to Prometheus samples", "err", text)
	}
}
