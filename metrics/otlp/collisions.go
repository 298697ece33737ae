package otlp

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/cespare/xxhash/v2"
	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/pmetric"
)

// Collisions detects cumulative streams that alternate in one output series, because their
// sources differ only in attributes that are not labels. A source is a resource with a scope.
// A source that replaces another one, as after a restart, is not a collision.
// SeparateStreams prevents the usual ones.
//
// A metric with one source per job and instance costs one map lookup. Only the data points of
// other metrics are examined. Collisions is safe for concurrent use, and its zero value is empty.
type Collisions struct {
	version atomic.Uint64 // changes when a result of addSource may have changed

	mu       sync.Mutex
	cleared  time.Time
	metrics  sourceTable // by job, instance and name
	series   sourceTable // of the metrics with several sources
	metric   string      // the name in the last collision
	detected time.Time   // of the last collision
}

const (
	collisionWindow = 10 * time.Minute // after which the tables are cleared
	maxSources      = 25_000           // in one table
)

// A sourceTable holds the first source of each key.
type sourceTable map[uint64]firstSource

type firstSource struct {
	hash     uint64
	isShared bool // another source has followed
}

// add records a source of key. It reports whether key has several sources, and whether this
// source is the first one. A full table ignores new keys.
func (t sourceTable) add(key, source uint64) (isShared, isFirst bool) {
	first, ok := t[key]
	switch {
	case !ok && len(t) < maxSources:
		t[key] = firstSource{hash: source}
	case ok && !first.isShared && first.hash != source:
		first.isShared = true
		t[key] = first
	}
	return first.isShared, !ok || first.hash == source
}

// Observe records the cumulative streams of d, which Convert gets with these settings. It returns
// the name of a metric of d that has a collision, or "".
func (c *Collisions) Observe(d pmetric.Metrics, settings Settings, now time.Time) (metric string) {
	visitStreams(d, settings, func(m pmetric.Metric, s metricSource) {
		if s.isCumulative && c.observeMetric(m, s, now) {
			metric = m.Name()
		}
	})
	return metric
}

// A metricSource identifies the output of a metric, and the resource and scope that it comes from.
type metricSource struct {
	key, source  uint64
	isCumulative bool
}

// visitStreams calls visit for each metric, in order.
func visitStreams(d pmetric.Metrics, settings Settings, visit func(pmetric.Metric, metricSource)) {
	for _, r := range d.ResourceMetrics().All() {
		attributes := r.Resource().Attributes()
		resource := hashAttributes(attributes)
		target := resource
		if !settings.ResourceLabels {
			target = hashTarget(attributes)
		}

		for _, s := range r.ScopeMetrics().All() {
			scope := mixHash(mixHash(hashAttributes(s.Scope().Attributes()), s.Scope().Name()), s.Scope().Version())
			source := mixHash(resource, "") + scope
			for _, m := range s.Metrics().All() {
				key := mixHash(mixHash(target, m.Name()), m.Unit())
				if settings.ScopeLabels || originOf(m) != originOTLP {
					key += scope
				}
				visit(m, metricSource{key, source, isCumulative(m)})
			}
		}
	}
}

// addSource records the source of a metric, and reports whether it has several.
func (c *Collisions) addSource(s metricSource, now time.Time) (isShared bool) {
	c.mu.Lock()
	defer c.mu.Unlock()

	c.expireLocked(now)
	wasShared := c.metrics[s.key].isShared
	isShared, _ = c.metrics.add(s.key, s.source)
	if isShared != wasShared {
		c.version.Add(1)
	}
	return isShared
}

// hasSeveralSources is addSource for a cached metric. It skips a metric that had one source at the
// current version, so the caller must call expire for each request.
func (c *Collisions) hasSeveralSources(m *cachedMetric, now time.Time) bool {
	version := c.version.Load()
	if !m.source.isCumulative || m.soleSourceAt.Load() == version {
		return false
	}

	if c.addSource(m.source, now) {
		return true
	}
	m.soleSourceAt.Store(version)
	return false
}

// expire creates the tables, or clears them at the end of their window. The version is then above 0.
func (c *Collisions) expire(now time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.expireLocked(now)
}

// expireLocked is expire for a caller that holds mu.
func (c *Collisions) expireLocked(now time.Time) {
	if c.metrics == nil || now.Sub(c.cleared) >= collisionWindow {
		c.metrics = sourceTable{}
		c.series = sourceTable{}
		c.cleared = now
		c.version.Add(1)
	}
}

// observeMetric records the source of m, and reports whether a series of m has a collision.
func (c *Collisions) observeMetric(m pmetric.Metric, s metricSource, now time.Time) (found bool) {
	if !c.addSource(s, now) {
		return false
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	visitPoints(m, func(attributes pcommon.Map) {
		isShared, isFirst := c.series.add(s.key+hashAttributes(attributes), s.source)
		if isShared && isFirst {
			found = true
			c.metric = m.Name()
			c.detected = now
		}
	})
	return found
}

// FindRecent returns the name of a metric with a collision in the last ten minutes, or "".
func (c *Collisions) FindRecent(now time.Time) string {
	c.mu.Lock()
	defer c.mu.Unlock()
	if now.Sub(c.detected) >= collisionWindow {
		return ""
	}
	return c.metric
}

func isCumulative(m pmetric.Metric) bool {
	return m.Type() != pmetric.MetricTypeGauge && m.Type() != pmetric.MetricTypeEmpty && !isDelta(m)
}

// visitPoints calls visit with the attributes of each point of a metric.
func visitPoints(m pmetric.Metric, visit func(pcommon.Map)) {
	switch m.Type() {
	case pmetric.MetricTypeGauge:
		for _, p := range m.Gauge().DataPoints().All() {
			visit(p.Attributes())
		}
	case pmetric.MetricTypeSum:
		for _, p := range m.Sum().DataPoints().All() {
			visit(p.Attributes())
		}
	case pmetric.MetricTypeHistogram:
		for _, p := range m.Histogram().DataPoints().All() {
			visit(p.Attributes())
		}
	case pmetric.MetricTypeExponentialHistogram:
		for _, p := range m.ExponentialHistogram().DataPoints().All() {
			visit(p.Attributes())
		}
	case pmetric.MetricTypeSummary:
		for _, p := range m.Summary().DataPoints().All() {
			visit(p.Attributes())
		}
	}
}

// hashTarget returns a hash of the resource attributes that become job and instance.
func hashTarget(resource pcommon.Map) (hash uint64) {
	for _, name := range [...]string{"service.namespace", serviceName, instanceID} {
		hash = mixHash(hash, readText(resource, name))
	}
	return hash
}

// hashAttributes returns a hash that does not depend on the order of the attributes.
func hashAttributes(m pcommon.Map) (hash uint64) {
	for name, v := range m.All() {
		hash += mixHash(xxhash.Sum64String(name), v.AsString())
	}
	return hash
}

// mixHash combines hash with text.
func mixHash(hash uint64, text string) uint64 {
	var buf [16]byte
	return xxhash.Sum64(appendNumbers(buf[:0], hash, xxhash.Sum64String(text)))
}
