package otlp

import (
	"cmp"
	"encoding/hex"
	"math"
	"slices"
	"strings"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/exemplar"
	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/value"
	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/pmetric"

	"github.com/divvy-collector/divvy/telemetry"
)

// A Point is one sample of a Series. Times are Unix milliseconds.
type Point struct {
	Series    *Series
	Start, T  int64   // Start is 0 if unknown
	V         float64 // unless one of the next two is set
	H         *histogram.Histogram
	FH        *histogram.FloatHistogram
	Exemplars []exemplar.Exemplar

	discovery *telemetry.Discovery // of the batch; may be nil
}

// Metrics converts points to OTLP metrics, with one resource per target. The series of a complete
// histogram or summary are combined into one data point; the series of an incomplete one become
// separate metrics under their own names. The points of each series must be in order. dropped
// counts native histograms that have too many buckets or are gauge histograms.
func Metrics(points []Point) (all pmetric.Metrics, dropped int) {
	return buildMetrics(points, false)
}

// collectorScope is the scope that the Collector gives to scraped series without one.
const collectorScope = "github.com/open-telemetry/opentelemetry-collector-contrib/receiver/prometheusreceiver"

// buildMetrics is like Metrics. See Sink.SetCollectorCompatibility for likeCollector.
func buildMetrics(points []Point, likeCollector bool) (all pmetric.Metrics, dropped int) {
	b := metricsBuilder{
		out:       pmetric.NewMetrics(),
		resources: map[target]pmetric.ResourceMetrics{},
		scopes:    map[scopeKey]pmetric.ScopeMetrics{},
		metrics:   map[metricKey]pmetric.Metric{},
	}
	if likeCollector {
		b.defaultScope = collectorScope
	}

	var infos []Point
	var groups []*pointGroup
	byKey := map[groupKey]*pointGroup{}
	discovered := map[target]*telemetry.Discovery{}
	var last Point // consecutive points mostly have the same target
	for _, p := range applyCreated(points) {
		s := p.Series
		if p.discovery != nil {
			if p.discovery != last.discovery || s.target != last.Series.target {
				discovered[s.target] = p.discovery
				last = p
			}
		}

		switch {
		case p.H != nil || p.FH != nil:
			if !b.addNativeHistogram(p) {
				dropped++
			}
		case s.name == infoName && p.V == 1 && s.target != (target{}):
			infos = append(infos, p)
		case s.role == roleStandalone:
			b.addNumber(p)
		default:
			key := p.groupKey(s.family)
			if byKey[key] == nil {
				byKey[key] = &pointGroup{}
				groups = append(groups, byKey[key])
			}
			byKey[key].add(p)
		}
	}

	for _, group := range groups {
		if o, complete := group.checkComplete(); !complete {
			group.forEachPoint(b.addNumber)
		} else if group.count.Series.typ == model.MetricTypeSummary {
			b.addSummary(group, o)
		} else {
			b.addHistogram(group, o)
		}
	}

	for _, p := range infos {
		b.addTargetInfo(p)
	}
	for t, r := range b.resources {
		addTargetAttributes(r.Resource().Attributes(), t.instance, discovered[t], !likeCollector)
	}
	return b.out, dropped
}

// A metricsBuilder builds OTLP metrics from points.
type metricsBuilder struct {
	out       pmetric.Metrics
	resources map[target]pmetric.ResourceMetrics
	scopes    map[scopeKey]pmetric.ScopeMetrics
	metrics   map[metricKey]pmetric.Metric

	defaultScope string // name of the scope of series without otel_scope_name
}

type scopeKey struct {
	target target
	scope  telemetry.Labels
}

type metricKey struct {
	scopeKey
	name   string
	typ    model.MetricType
	origin origin
}

// addTargetInfo adds the labels of target_info to the target's resource as attributes. The series
// remains a metric if the target has no other metric or already has a target_info.
func (b *metricsBuilder) addTargetInfo(p Point) {
	r, ok := b.resources[p.Series.target]
	if !ok || !canAddAttributes(r.Resource(), p.Series) {
		b.addNumber(p)
		return
	}
	putLabels(r.Resource().Attributes(), p.Series.labels)
}

// canAddAttributes reports whether the labels of target_info may become attributes of its resource:
// they replace no identifying attribute, and the resource has no others yet.
func canAddAttributes(r pcommon.Resource, info *Series) bool {
	if slices.ContainsFunc(identifyingAttributes, info.labels.Has) {
		return false
	}
	return r.Attributes().Len() <= info.target.countAttributes()
}

// Resource attributes that correspond to the job and instance labels.
const (
	serviceName = "service.name"
	instanceID  = "service.instance.id"
)

var identifyingAttributes = []string{serviceName, instanceID}

// countAttributes returns the number of resource attributes that identify t.
func (t target) countAttributes() (n int) {
	for _, text := range []string{t.job, t.instance} {
		if text != "" {
			n++
		}
	}
	return n
}

// getOrCreateScope returns the ScopeMetrics for key, creating its resource if necessary.
func (b *metricsBuilder) getOrCreateScope(key scopeKey) pmetric.ScopeMetrics {
	if s, ok := b.scopes[key]; ok {
		return s
	}

	r, ok := b.resources[key.target]
	if !ok {
		r = b.out.ResourceMetrics().AppendEmpty()
		b.resources[key.target] = r
		if key.target.job != "" {
			r.Resource().Attributes().PutStr(serviceName, key.target.job)
		}
		if key.target.instance != "" {
			r.Resource().Attributes().PutStr(instanceID, key.target.instance)
		}
	}

	s := r.ScopeMetrics().AppendEmpty()
	s.Scope().SetName(b.defaultScope)
	b.scopes[key] = s
	key.scope.Range(func(l labels.Label) {
		switch name := strings.TrimPrefix(l.Name, scopePrefix); name {
		case "name":
			s.Scope().SetName(l.Value)
		case "version":
			s.Scope().SetVersion(l.Value)
		case "schema_url":
			s.SetSchemaUrl(l.Value)
		default:
			s.Scope().Attributes().PutStr(name, l.Value)
		}
	})
	return s
}

// getOrCreateMetric returns the metric of that name and type that s belongs to.
func (b *metricsBuilder) getOrCreateMetric(
	s *Series, name string, typ model.MetricType, o origin,
) (m pmetric.Metric, isNew bool) {
	key := metricKey{scopeKey{s.target, s.scope}, name, typ, o}
	if m, ok := b.metrics[key]; ok {
		return m, false
	}

	m = b.getOrCreateScope(key.scopeKey).Metrics().AppendEmpty()
	m.SetName(name)
	m.SetDescription(s.help)
	m.SetUnit(convertUnit(s.unit))
	m.Metadata().PutStr(typeKey, string(typ))
	m.Metadata().PutStr(originKey, string(o))

	b.metrics[key] = m
	return m, true
}

// addNumber adds a float sample as a point of a sum or gauge.
func (b *metricsBuilder) addNumber(p Point) {
	s := p.Series
	typ := s.typ
	if s.role != roleStandalone || boundLabels[typ] != "" {
		typ = model.MetricTypeUnknown // part of an incomplete histogram or summary
	}

	m, isNew := b.getOrCreateMetric(s, s.name, typ, originOpenMetrics)
	var to pmetric.NumberDataPoint
	switch typ {
	case model.MetricTypeCounter, model.MetricTypeInfo, model.MetricTypeStateset:
		if isNew {
			m.SetEmptySum().SetIsMonotonic(typ == model.MetricTypeCounter)
			m.Sum().SetAggregationTemporality(pmetric.AggregationTemporalityCumulative)
		}
		to = m.Sum().DataPoints().AppendEmpty()
	default:
		if isNew {
			m.SetEmptyGauge()
		}
		to = m.Gauge().DataPoints().AppendEmpty()
	}

	initDataPoint(p, to)
	if value.IsStaleNaN(p.V) {
		to.SetFlags(to.Flags().WithNoRecordedValue(true))
	} else {
		to.SetDoubleValue(p.V)
	}

	s.putBoundAttribute(to.Attributes())
	appendExemplars(to.Exemplars(), p.Exemplars)
}

// putBoundAttribute adds the le or quantile label as an ordinary attribute, for a series that is
// not combined with others.
func (s *Series) putBoundAttribute(to pcommon.Map) {
	if s.boundText != "" {
		to.PutStr(boundLabels[s.typ], s.boundText)
	}
}

// initDataPoint sets the timestamps and attributes, which all data point types have.
func initDataPoint(p Point, to interface {
	SetStartTimestamp(pcommon.Timestamp)
	SetTimestamp(pcommon.Timestamp)
	Attributes() pcommon.Map
}) {
	to.SetStartTimestamp(millisToTimestamp(p.Start))
	to.SetTimestamp(millisToTimestamp(p.T))
	putLabels(to.Attributes(), p.Series.labels)
}

func millisToTimestamp(ms int64) pcommon.Timestamp { return pcommon.Timestamp(max(ms, 0) * 1e6) }

func putLabels(to pcommon.Map, from telemetry.Labels) {
	to.EnsureCapacity(to.Len() + from.Len())
	from.Range(func(l labels.Label) { to.PutStr(l.Name, l.Value) })
}

// appendExemplars appends list sorted by value, which the translator needs to assign exemplars to
// buckets.
func appendExemplars(to pmetric.ExemplarSlice, list []exemplar.Exemplar) {
	list = slices.SortedStableFunc(slices.Values(list), func(a, b exemplar.Exemplar) int {
		return cmp.Compare(a.Value, b.Value)
	})

	for _, from := range list {
		e := to.AppendEmpty()
		e.SetDoubleValue(from.Value)
		if from.HasTs {
			e.SetTimestamp(millisToTimestamp(from.Ts))
		}

		from.Labels.Range(func(l labels.Label) {
			var trace pcommon.TraceID
			var span pcommon.SpanID
			switch {
			case l.Name == "trace_id" && decodeHexID(trace[:], l.Value):
				e.SetTraceID(trace)
			case l.Name == "span_id" && decodeHexID(span[:], l.Value):
				e.SetSpanID(span)
			default:
				e.FilteredAttributes().PutStr(l.Name, l.Value)
			}
		})
	}
}

// decodeHexID decodes text into to. It reports whether text is a nonzero ID of len(to) bytes in
// lower-case hexadecimal.
func decodeHexID(to []byte, text string) bool {
	if len(text) != 2*len(to) || strings.ToLower(text) != text {
		return false
	}
	_, err := hex.Decode(to, []byte(text))
	return err == nil && slices.Max(to) > 0
}

// isValidCount reports whether v is a non-negative integer in the exact range of a float64.
func isValidCount(v float64) bool { return v >= 0 && v <= 1<<53 && v == math.Trunc(v) }
