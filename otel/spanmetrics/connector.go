package spanmetrics

import (
	"context"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"
	"uuid"

	"go.opentelemetry.io/collector/component"
	"go.opentelemetry.io/collector/connector"
	"go.opentelemetry.io/collector/consumer"
	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/pmetric"
	"go.opentelemetry.io/collector/pdata/ptrace"
	"go.uber.org/zap"

	"github.com/divvy-collector/divvy/base/memory"
	"github.com/divvy-collector/divvy/base/supervise"
)

// NewFactory returns the factory of the connector.
func NewFactory() connector.Factory {
	return connector.NewFactory(component.MustNewType("spanmetrics"), newDefaultConfig,
		connector.WithTracesToMetrics(newConnector, component.StabilityLevelStable))
}

func newConnector(
	_ context.Context, s connector.Settings, cfg component.Config, next consumer.Metrics,
) (connector.Traces, error) {
	c := &spanCounter{
		cfg:        cfg.(*Config),
		log:        s.Logger,
		next:       next,
		instanceID: uuid.NewV4().String(),
		resources:  map[string]*resourceSeries{},
	}
	c.calls = newDimensions(c.cfg.Dimensions, c.cfg.CallsDimensions)
	c.durations = newDimensions(c.cfg.Dimensions, c.cfg.Histogram.Dimensions)
	c.events = newDimensions(c.cfg.Dimensions, c.cfg.Events.Dimensions)
	return c, nil
}

// A spanCounter is the connector.
type spanCounter struct {
	cfg                      *Config
	log                      *zap.Logger
	next                     consumer.Metrics
	instanceID               string
	calls, durations, events dimensions
	memory                   *memory.Account

	cancel  context.CancelFunc
	running supervise.Group

	mu        sync.Mutex
	resources map[string]*resourceSeries
	isLast    bool // no flush follows the next one
}

// A resourceSeries holds the series of one resource.
type resourceSeries struct {
	attributes               pcommon.Map
	calls, durations, events seriesTable
	lastSeen                 time.Time
	isEvicted                bool // the current flush is its last
}

// Start sends metrics until Shutdown.
func (c *spanCounter) Start(ctx context.Context, host component.Host) error {
	if p, ok := host.(memory.Provider); ok {
		c.memory = p.MemoryAccount()
	}

	c.running.Attach(ctx)
	ctx, cancel := context.WithCancel(context.Background())
	c.cancel = cancel
	c.running.Go(func() {
		tick := time.NewTicker(c.cfg.Every)
		defer tick.Stop()
		for {
			select {
			case <-ctx.Done():
				return
			case now := <-tick.C:
				c.flush(ctx, now)
			}
		}
	})
	return nil
}

// Shutdown stops the periodic flush, and flushes a last time.
func (c *spanCounter) Shutdown(ctx context.Context) error {
	if c.cancel == nil {
		return nil
	}

	c.cancel()
	c.running.Wait()

	c.mu.Lock()
	c.isLast = true
	c.mu.Unlock()

	c.flush(ctx, time.Now())
	return nil
}

// Capabilities reports that the connector does not modify spans.
func (*spanCounter) Capabilities() consumer.Capabilities { return consumer.Capabilities{} }

// ConsumeTraces counts the spans of resources that have a service.name.
func (c *spanCounter) ConsumeTraces(_ context.Context, d ptrace.Traces) error {
	now := time.Now()
	c.mu.Lock()
	defer c.mu.Unlock()

	for _, r := range d.ResourceSpans().All() {
		if _, ok := r.Resource().Attributes().Get("service.name"); !ok {
			continue
		}
		to := c.findResourceLocked(r.Resource().Attributes(), now)
		if to == nil {
			continue
		}

		for _, s := range r.ScopeSpans().All() {
			for _, span := range s.Spans().All() {
				c.countSpan(to, scopedSpan{span, s.Scope(), r.Resource().Attributes()}, now)
			}
		}
	}
	return nil
}

// findResourceLocked returns the series of a resource. The result is nil if there is no memory for a
// new one. The caller must hold mu.
func (c *spanCounter) findResourceLocked(attributes pcommon.Map, now time.Time) *resourceSeries {
	var key strings.Builder
	for _, name := range sortedNames(attributes) {
		if c.isKeyAttribute(name) {
			v, _ := attributes.Get(name)
			key.WriteString(name + "\x00" + v.AsString() + "\x00")
		}
	}

	r := c.resources[key.String()]
	if r == nil {
		if c.memory.AdmitSeries(estimateSeries(attributes.Len(), len(key.String()))) != nil {
			return nil
		}

		r = &resourceSeries{
			attributes: pcommon.NewMap(),
			calls:      seriesTable{},
			durations:  seriesTable{},
			events:     seriesTable{},
		}
		attributes.CopyTo(r.attributes)
		c.resources[key.String()] = r
	}

	r.lastSeen = now
	return r
}

// evictLocked removes the least recently seen resources above the limit. Only a flush may do that, because
// their counts must still be sent. The caller must hold mu.
func (c *spanCounter) evictLocked() {
	excess := len(c.resources) - max(1, c.cfg.MaxResources)
	if excess <= 0 {
		return
	}

	byAge := func(a, b string) int { return c.resources[a].lastSeen.Compare(c.resources[b].lastSeen) }
	for _, key := range slices.SortedFunc(maps.Keys(c.resources), byAge)[:excess] {
		c.resources[key].isEvicted = true
		delete(c.resources, key)
	}
}

// isKeyAttribute reports whether an attribute tells resources apart. By default those that change
// with every start of a process do not: the old and the new counters would write the same series.
func (c *spanCounter) isKeyAttribute(name string) bool {
	if len(c.cfg.ResourceKey) > 0 {
		return slices.Contains(c.cfg.ResourceKey, name)
	}
	return !slices.Contains(restartAttributes, name)
}

var restartAttributes = []string{
	"process.pid", "process.parent_pid", "process.creation.time", "container.id", "k8s.container.restart_count",
}

// A scopedSpan is a span with its scope and resource.
type scopedSpan struct {
	ptrace.Span
	scope    pcommon.InstrumentationScope
	resource pcommon.Map
}

// countSpan adds a span to its series.
func (c *spanCounter) countSpan(to *resourceSeries, o scopedSpan, now time.Time) {
	unit := time.Millisecond
	if c.cfg.Histogram.Unit == "s" {
		unit = time.Second
	}
	duration := 0.0
	if o.EndTimestamp() > o.StartTimestamp() {
		duration = float64(o.EndTimestamp()-o.StartTimestamp()) / float64(unit)
	}

	x := observation{value: duration, weight: parseWeight(o.TraceState().AsRaw()), now: now}
	if c.cfg.Exemplars.Enabled && !o.TraceID().IsEmpty() {
		x.trace = o.TraceID()
		x.span = o.SpanID()
		x.maxExemplars = c.cfg.Exemplars.Max
	}

	c.findSeries(to.calls, c.buildAttributes(o, c.calls), now).add(x)
	if !c.cfg.Histogram.Disable {
		s := c.findSeries(to.durations, c.buildAttributes(o, c.durations), now)
		if s.histogram == nil {
			s.histogram = c.cfg.Histogram.newHistogram(unit)
		}
		s.add(x)
		s.histogram.add(x.value, x.weight)
	}

	if !c.cfg.Events.Enabled {
		return
	}

	for _, event := range o.Events().All() {
		merged := pcommon.NewMap()
		o.resource.CopyTo(merged)
		for name, v := range event.Attributes().All() {
			v.CopyTo(merged.PutEmpty(name))
		}
		c.findSeries(to.events, c.buildAttributes(scopedSpan{o.Span, o.scope, merged}, c.events), now).add(x)
	}
}

// maxPartBytes bounds the memory of the series that are sent at a time: see estimateSeries.
const maxPartBytes = 1 << 20

// flush sends all metrics.
func (c *spanCounter) flush(ctx context.Context, now time.Time) {
	send := func(d pmetric.Metrics) {
		if d.MetricCount() == 0 {
			return
		}
		if err := c.next.ConsumeMetrics(ctx, d); err != nil {
			c.log.Error("the next component has rejected span metrics", zap.Error(err))
		}
	}
	send(c.collectMetrics(now, send))
}

// collectMetrics sends each full part of the metrics, returns the last part, and removes expired
// series and resources. It unlocks mu while it sends, so that spans are counted meanwhile.
func (c *spanCounter) collectMetrics(now time.Time, send func(pmetric.Metrics)) pmetric.Metrics {
	c.mu.Lock()
	defer c.mu.Unlock()

	part := pmetric.NewMetrics()
	partBytes := 0
	prefix := c.cfg.Namespace
	if prefix != "" {
		prefix += "."
	}

	resources := maps.Clone(c.resources)
	if c.cfg.isDelta() {
		clear(c.resources)
	}
	c.evictLocked()

	for key, r := range resources {
		var w *metricWriter // nil: the part does not have the resource yet
		write := func(t seriesTable, add func(seriesTable)) {
			for chunk, bytes := range t.split(maxPartBytes) {
				if partBytes+bytes > maxPartBytes {
					c.callUnlocked(func() { send(part) })
					part = pmetric.NewMetrics()
					partBytes = 0
					w = nil
				}

				if w == nil {
					w = c.addResource(part, r, now)
					partBytes += estimateSeries(r.attributes.Len(), len(key))
				}
				add(chunk)
				partBytes += bytes
			}
			t.removeExpired(now, c.cfg)
		}

		write(r.calls, func(t seriesTable) { w.writeSum(prefix+"calls", t) })
		write(r.durations, func(t seriesTable) { w.writeHistograms(prefix+"duration", c.cfg.Histogram.Unit, t) })
		write(r.events, func(t seriesTable) { w.writeSum(prefix+"events", t) })

		isExpired := c.cfg.Expiration > 0 && now.Sub(r.lastSeen) >= c.cfg.Expiration
		if isExpired && c.resources[key] == r {
			delete(c.resources, key)
		}
	}
	return part
}

func (c *spanCounter) callUnlocked(f func()) {
	c.mu.Unlock()
	defer c.mu.Lock()
	f()
}

// addResource returns the writer of a new resource in d.
func (c *spanCounter) addResource(d pmetric.Metrics, r *resourceSeries, now time.Time) *metricWriter {
	out := d.ResourceMetrics().AppendEmpty()
	r.attributes.CopyTo(out.Resource().Attributes())
	scope := out.ScopeMetrics().AppendEmpty()
	scope.Scope().SetName("spanmetricsconnector")
	return &metricWriter{now: now, isDelta: c.cfg.isDelta(), isLast: c.isLast || r.isEvicted, to: scope.Metrics()}
}

// dimensions are the configured attributes that metrics have besides the default ones.
type dimensions struct {
	named []Dimension
	globs []*regexp.Regexp
}

func newDimensions(lists ...[]Dimension) (out dimensions) {
	for _, d := range slices.Concat(lists...) {
		if d.Glob != "" {
			out.globs = append(out.globs, compileGlob(d.Glob))
		} else {
			out.named = append(out.named, d)
		}
	}
	return out
}

func (d dimensions) matchesGlob(name string) bool {
	return slices.ContainsFunc(d.globs, func(g *regexp.Regexp) bool { return g.MatchString(name) })
}

// An attribute is a name and a value of a series.
type attribute struct {
	name string
	pcommon.Value
}

// buildAttributes returns the attributes of the series for a span.
func (c *spanCounter) buildAttributes(o scopedSpan, extra dimensions) (list []attribute) {
	put := func(name, value string) {
		if !slices.Contains(c.cfg.Exclude, name) {
			list = append(list, attribute{name, pcommon.NewValueStr(value)})
		}
	}

	service, _ := o.resource.Get("service.name")
	put("service.name", service.AsString())
	put("span.name", o.Name())
	put("span.kind", "SPAN_KIND_"+strings.ToUpper(o.Kind().String()))
	put("status.code", "STATUS_CODE_"+strings.ToUpper(o.Status().Code().String()))
	if c.cfg.InstanceID {
		put(instanceAttribute, c.instanceID)
	}

	if name := o.scope.Name(); name != "" && slices.Contains(c.cfg.Scopes, name) {
		put("span.instrumentation.scope.name", name)
		if v := o.scope.Version(); v != "" {
			put("span.instrumentation.scope.version", v)
		}
	}

	for _, d := range extra.named {
		if v, ok := o.Attributes().Get(d.Name); ok {
			list = append(list, attribute{d.Name, v})
		} else if v, ok := o.resource.Get(d.Name); ok {
			list = append(list, attribute{d.Name, v})
		} else if d.Default != nil {
			list = append(list, attribute{d.Name, pcommon.NewValueStr(*d.Default)})
		}
	}

	if len(extra.globs) == 0 {
		return list
	}

	for i, m := range []pcommon.Map{o.Attributes(), o.resource} {
		for _, name := range sortedNames(m) {
			_, inSpan := o.Attributes().Get(name)
			isShadowed := i > 0 && inSpan
			if !isShadowed && extra.matchesGlob(name) {
				v, _ := m.Get(name)
				list = append(list, attribute{name, v})
			}
		}
	}
	return list
}

func sortedNames(m pcommon.Map) []string {
	list := make([]string, 0, m.Len())
	for name := range m.All() {
		list = append(list, name)
	}
	slices.Sort(list)
	return list
}
