package balance

import (
	"slices"
	"time"

	"github.com/cespare/xxhash/v2"
	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/plog"
	"go.opentelemetry.io/collector/pdata/pmetric"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/divvy-collector/divvy/fleet/owner"
)

// A Routing says what belongs together.
type Routing string

// The ways to route. What has no trace ID goes by service.
const (
	ByTrace      Routing = "traceID"
	ByService    Routing = "service"
	ByAttributes Routing = "attributes" // of the span or its resource
	ByResource   Routing = "resource"
	ByMetric     Routing = "metric"
	ByStream     Routing = "streamID" // a metric with the attributes of one data point
)

// Keys make keys of telemetry.
type Keys struct {
	Routing    Routing
	Attributes []string // names, for ByAttributes
}

// A choice returns the member for a key, of data from that time; zero: it does not matter.
type choice func(key owner.Key, at time.Time) string

// A sorter puts things into the data of their members, in resources and scopes like those
// that they were in.
type sorter[D, R, S any] struct {
	whole     func() D
	resource  func(D) R // adds the present resource
	scope     func(R) S // adds the present scope
	wholes    map[string]D
	resources map[string]R
	scopes    map[string]S
}

func sorting[D, R, S any](whole func() D) *sorter[D, R, S] {
	return &sorter[D, R, S]{whole: whole, wholes: map[string]D{}, resources: map[string]R{}, scopes: map[string]S{}}
}

// inResource begins another resource, and inScope another scope in it.
func (s *sorter[D, R, S]) inResource(add func(D) R) { clear(s.resources); s.resource = add }
func (s *sorter[D, R, S]) inScope(add func(R) S)    { clear(s.scopes); s.scope = add }

// of returns the present scope in the data of a member.
func (s *sorter[D, R, S]) of(member string) S {
	if _, ok := s.wholes[member]; !ok {
		s.wholes[member] = s.whole()
	}
	if _, ok := s.resources[member]; !ok {
		s.resources[member] = s.resource(s.wholes[member])
	}
	if _, ok := s.scopes[member]; !ok {
		s.scopes[member] = s.scope(s.resources[member])
	}
	return s.scopes[member]
}

// traces divides d by member.
func (k Keys) traces(d ptrace.Traces, whose choice) map[string]ptrace.Traces {
	to := sorting[ptrace.Traces, ptrace.ResourceSpans, ptrace.ScopeSpans](ptrace.NewTraces)
	for _, r := range d.ResourceSpans().All() {
		resource := r.Resource().Attributes()
		to.inResource(func(d ptrace.Traces) ptrace.ResourceSpans {
			add := d.ResourceSpans().AppendEmpty()
			r.Resource().CopyTo(add.Resource())
			add.SetSchemaUrl(r.SchemaUrl())
			return add
		})
		base := k.ofResource(resource)
		for _, s := range r.ScopeSpans().All() {
			to.inScope(func(r ptrace.ResourceSpans) ptrace.ScopeSpans {
				add := r.ScopeSpans().AppendEmpty()
				s.Scope().CopyTo(add.Scope())
				add.SetSchemaUrl(s.SchemaUrl())
				return add
			})
			for _, span := range s.Spans().All() {
				key, at := base, time.Time{}
				switch k.Routing {
				case ByTrace:
					key, at = TraceKey(span.TraceID()), span.StartTimestamp().AsTime()
				case ByAttributes:
					key = k.ofAttributes(span, resource)
				}
				span.MoveTo(to.of(whose(key, at)).Spans().AppendEmpty())
			}
		}
	}
	return to.wholes
}

// logs divides d by member.
func (k Keys) logs(d plog.Logs, whose choice) map[string]plog.Logs {
	to := sorting[plog.Logs, plog.ResourceLogs, plog.ScopeLogs](plog.NewLogs)
	for _, r := range d.ResourceLogs().All() {
		to.inResource(func(d plog.Logs) plog.ResourceLogs {
			add := d.ResourceLogs().AppendEmpty()
			r.Resource().CopyTo(add.Resource())
			add.SetSchemaUrl(r.SchemaUrl())
			return add
		})
		base := k.ofResource(r.Resource().Attributes())
		for _, s := range r.ScopeLogs().All() {
			to.inScope(func(r plog.ResourceLogs) plog.ScopeLogs {
				add := r.ScopeLogs().AppendEmpty()
				s.Scope().CopyTo(add.Scope())
				add.SetSchemaUrl(s.SchemaUrl())
				return add
			})
			for _, record := range s.LogRecords().All() {
				key, at := base, time.Time{}
				if id := record.TraceID(); k.Routing == ByTrace && !id.IsEmpty() {
					key, at = TraceKey(id), record.Timestamp().AsTime()
				}
				record.MoveTo(to.of(whose(key, at)).LogRecords().AppendEmpty())
			}
		}
	}
	return to.wholes
}

// metrics divides d by member.
func (k Keys) metrics(d pmetric.Metrics, whose choice) map[string]pmetric.Metrics {
	to := sorting[pmetric.Metrics, pmetric.ResourceMetrics, pmetric.ScopeMetrics](pmetric.NewMetrics)
	for _, r := range d.ResourceMetrics().All() {
		to.inResource(func(d pmetric.Metrics) pmetric.ResourceMetrics {
			add := d.ResourceMetrics().AppendEmpty()
			r.Resource().CopyTo(add.Resource())
			add.SetSchemaUrl(r.SchemaUrl())
			return add
		})
		base := k.ofResource(r.Resource().Attributes())
		for _, s := range r.ScopeMetrics().All() {
			to.inScope(func(r pmetric.ResourceMetrics) pmetric.ScopeMetrics {
				add := r.ScopeMetrics().AppendEmpty()
				s.Scope().CopyTo(add.Scope())
				add.SetSchemaUrl(s.SchemaUrl())
				return add
			})
			for _, m := range s.Metrics().All() {
				switch k.Routing {
				case ByMetric:
					m.MoveTo(to.of(whose(owner.StringKey(m.Name()), time.Time{})).Metrics().AppendEmpty())
				case ByStream:
					for member, part := range streams(m, base, whose) {
						part.MoveTo(to.of(member).Metrics().AppendEmpty())
					}
				default:
					m.MoveTo(to.of(whose(base, time.Time{})).Metrics().AppendEmpty())
				}
			}
		}
	}
	return to.wholes
}

// streams divides the data points of one metric by member.
func streams(m pmetric.Metric, base owner.Key, whose choice) map[string]pmetric.Metric {
	base ^= owner.StringKey(m.Name())
	of := func(a pcommon.Map) string { return whose(base^mapKey(a), time.Time{}) }
	out := map[string]pmetric.Metric{}
	only(m, func(a pcommon.Map) bool {
		if _, ok := out[of(a)]; !ok {
			out[of(a)] = pmetric.NewMetric()
		}
		return true
	})
	for member, part := range out {
		m.CopyTo(part)
		only(part, func(a pcommon.Map) bool { return of(a) == member })
	}
	return out
}

// only keeps the data points of m whose attributes are wanted.
func only(m pmetric.Metric, wanted func(pcommon.Map) bool) {
	number := func(p pmetric.NumberDataPoint) bool { return !wanted(p.Attributes()) }
	switch m.Type() {
	case pmetric.MetricTypeGauge:
		m.Gauge().DataPoints().RemoveIf(number)
	case pmetric.MetricTypeSum:
		m.Sum().DataPoints().RemoveIf(number)
	case pmetric.MetricTypeHistogram:
		m.Histogram().DataPoints().RemoveIf(func(p pmetric.HistogramDataPoint) bool { return !wanted(p.Attributes()) })
	case pmetric.MetricTypeExponentialHistogram:
		m.ExponentialHistogram().DataPoints().RemoveIf(func(p pmetric.ExponentialHistogramDataPoint) bool { return !wanted(p.Attributes()) })
	case pmetric.MetricTypeSummary:
		m.Summary().DataPoints().RemoveIf(func(p pmetric.SummaryDataPoint) bool { return !wanted(p.Attributes()) })
	}
}

// TraceKey returns the key whose owner gets the spans of a trace.
func TraceKey(id pcommon.TraceID) owner.Key { return owner.Key(xxhash.Sum64(id[:])) }

// ofResource returns the key of all that comes from a resource, unless the parts have keys
// of their own.
func (k Keys) ofResource(resource pcommon.Map) owner.Key {
	if k.Routing == ByResource || k.Routing == ByStream {
		return mapKey(resource)
	}
	if v, ok := resource.Get("service.name"); ok {
		return owner.StringKey(v.AsString())
	}
	return owner.StringKey("")
}

// ofAttributes returns the key of a span by the attributes that are named. Two names mean
// the span itself.
func (k Keys) ofAttributes(span ptrace.Span, resource pcommon.Map) owner.Key {
	var text []byte
	for _, name := range k.Attributes {
		switch name {
		case "span.name":
			text = append(text, span.Name()...)
		case "span.kind":
			text = append(text, span.Kind().String()...)
		default:
			for _, m := range []pcommon.Map{resource, span.Attributes()} {
				if v, ok := m.Get(name); ok {
					text = append(text, v.AsString()...)
					break
				}
			}
		}
		text = append(text, 0xFF)
	}
	return owner.Key(xxhash.Sum64(text))
}

// mapKey returns the key of attributes, in whatever order they are.
func mapKey(m pcommon.Map) owner.Key {
	var names []string
	for name := range m.All() {
		names = append(names, name)
	}
	slices.Sort(names)
	var text []byte
	for _, name := range names {
		v, _ := m.Get(name)
		text = append(append(text, name...), 0xFF)
		text = append(append(text, v.AsString()...), 0xFF)
	}
	return owner.Key(xxhash.Sum64(text))
}
