package loadbalance

import (
	"slices"
	"time"

	"github.com/cespare/xxhash/v2"
	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/plog"
	"go.opentelemetry.io/collector/pdata/pmetric"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/divvy-collector/divvy/cluster/owner"
)

// A Routing selects the key by which data is assigned to members.
type Routing string

// The routings. With ByTrace, data without a trace ID is routed by service.
const (
	ByTrace      Routing = "traceID"
	ByService    Routing = "service"
	ByAttributes Routing = "attributes" // of the span or its resource
	ByResource   Routing = "resource"
	ByMetric     Routing = "metric"
	ByStream     Routing = "streamID" // a metric with the attributes of one data point
)

// Keys computes the routing keys of telemetry.
type Keys struct {
	Routing    Routing
	Attributes []string // names, for ByAttributes
}

// An ownerFunc returns the member that owns a key at a time. The zero time means now.
type ownerFunc func(key owner.Key, at time.Time) string

// A partitioner builds one part for each member, in which items keep their resources and scopes.
type partitioner[D, R, S any] struct {
	newPart     func() D
	addResource func(D) R // adds a copy of the current resource
	addScope    func(R) S // adds a copy of the current scope
	parts       map[string]D
	resources   map[string]R
	scopes      map[string]S
}

func newPartitioner[D, R, S any](newPart func() D) *partitioner[D, R, S] {
	return &partitioner[D, R, S]{
		newPart:   newPart,
		parts:     map[string]D{},
		resources: map[string]R{},
		scopes:    map[string]S{},
	}
}

// startResource moves on to the next resource.
func (p *partitioner[D, R, S]) startResource(add func(D) R) {
	clear(p.resources)
	p.addResource = add
}

// startScope moves on to the next scope in the current resource.
func (p *partitioner[D, R, S]) startScope(add func(R) S) {
	clear(p.scopes)
	p.addScope = add
}

// ensureScope returns the current scope in the part of a member, and adds it if necessary.
func (p *partitioner[D, R, S]) ensureScope(member string) S {
	if _, ok := p.parts[member]; !ok {
		p.parts[member] = p.newPart()
	}
	if _, ok := p.resources[member]; !ok {
		p.resources[member] = p.addResource(p.parts[member])
	}
	if _, ok := p.scopes[member]; !ok {
		p.scopes[member] = p.addScope(p.resources[member])
	}
	return p.scopes[member]
}

// splitTraces divides d by member.
func (k Keys) splitTraces(d ptrace.Traces, findOwner ownerFunc) map[string]ptrace.Traces {
	to := newPartitioner[ptrace.Traces, ptrace.ResourceSpans, ptrace.ScopeSpans](ptrace.NewTraces)
	for _, r := range d.ResourceSpans().All() {
		resource := r.Resource().Attributes()
		to.startResource(func(d ptrace.Traces) ptrace.ResourceSpans {
			add := d.ResourceSpans().AppendEmpty()
			r.Resource().CopyTo(add.Resource())
			add.SetSchemaUrl(r.SchemaUrl())
			return add
		})

		base := k.hashResource(resource)
		for _, s := range r.ScopeSpans().All() {
			to.startScope(func(r ptrace.ResourceSpans) ptrace.ScopeSpans {
				add := r.ScopeSpans().AppendEmpty()
				s.Scope().CopyTo(add.Scope())
				add.SetSchemaUrl(s.SchemaUrl())
				return add
			})

			for _, span := range s.Spans().All() {
				key := base
				var at time.Time
				switch k.Routing {
				case ByTrace:
					key = TraceKey(span.TraceID())
					at = span.StartTimestamp().AsTime()
				case ByAttributes:
					key = k.hashAttributes(span, resource)
				}
				span.MoveTo(to.ensureScope(findOwner(key, at)).Spans().AppendEmpty())
			}
		}
	}
	return to.parts
}

// splitLogs divides d by member.
func (k Keys) splitLogs(d plog.Logs, findOwner ownerFunc) map[string]plog.Logs {
	to := newPartitioner[plog.Logs, plog.ResourceLogs, plog.ScopeLogs](plog.NewLogs)
	for _, r := range d.ResourceLogs().All() {
		to.startResource(func(d plog.Logs) plog.ResourceLogs {
			add := d.ResourceLogs().AppendEmpty()
			r.Resource().CopyTo(add.Resource())
			add.SetSchemaUrl(r.SchemaUrl())
			return add
		})

		base := k.hashResource(r.Resource().Attributes())
		for _, s := range r.ScopeLogs().All() {
			to.startScope(func(r plog.ResourceLogs) plog.ScopeLogs {
				add := r.ScopeLogs().AppendEmpty()
				s.Scope().CopyTo(add.Scope())
				add.SetSchemaUrl(s.SchemaUrl())
				return add
			})

			for _, record := range s.LogRecords().All() {
				key := base
				var at time.Time
				if id := record.TraceID(); k.Routing == ByTrace && !id.IsEmpty() {
					key = TraceKey(id)
					at = record.Timestamp().AsTime()
				}
				record.MoveTo(to.ensureScope(findOwner(key, at)).LogRecords().AppendEmpty())
			}
		}
	}
	return to.parts
}

// splitMetrics divides d by member.
func (k Keys) splitMetrics(d pmetric.Metrics, findOwner ownerFunc) map[string]pmetric.Metrics {
	to := newPartitioner[pmetric.Metrics, pmetric.ResourceMetrics, pmetric.ScopeMetrics](pmetric.NewMetrics)
	for _, r := range d.ResourceMetrics().All() {
		to.startResource(func(d pmetric.Metrics) pmetric.ResourceMetrics {
			add := d.ResourceMetrics().AppendEmpty()
			r.Resource().CopyTo(add.Resource())
			add.SetSchemaUrl(r.SchemaUrl())
			return add
		})

		base := k.hashResource(r.Resource().Attributes())
		for _, s := range r.ScopeMetrics().All() {
			to.startScope(func(r pmetric.ResourceMetrics) pmetric.ScopeMetrics {
				add := r.ScopeMetrics().AppendEmpty()
				s.Scope().CopyTo(add.Scope())
				add.SetSchemaUrl(s.SchemaUrl())
				return add
			})

			for _, m := range s.Metrics().All() {
				switch k.Routing {
				case ByMetric:
					member := findOwner(owner.StringKey(m.Name()), time.Time{})
					m.MoveTo(to.ensureScope(member).Metrics().AppendEmpty())
				case ByStream:
					for member, part := range splitStreams(m, base, findOwner) {
						part.MoveTo(to.ensureScope(member).Metrics().AppendEmpty())
					}
				default:
					m.MoveTo(to.ensureScope(findOwner(base, time.Time{})).Metrics().AppendEmpty())
				}
			}
		}
	}
	return to.parts
}

// splitStreams divides the data points of one metric by member.
func splitStreams(m pmetric.Metric, base owner.Key, findOwner ownerFunc) map[string]pmetric.Metric {
	base ^= owner.StringKey(m.Name())
	ownerOf := func(a pcommon.Map) string { return findOwner(base^hashMap(a), time.Time{}) }

	out := map[string]pmetric.Metric{}
	filterPoints(m, func(a pcommon.Map) bool {
		if _, ok := out[ownerOf(a)]; !ok {
			out[ownerOf(a)] = pmetric.NewMetric()
		}
		return true
	})

	for member, part := range out {
		m.CopyTo(part)
		filterPoints(part, func(a pcommon.Map) bool { return ownerOf(a) == member })
	}
	return out
}

// filterPoints keeps only the data points of m whose attributes satisfy keep.
func filterPoints(m pmetric.Metric, keep func(pcommon.Map) bool) {
	number := func(p pmetric.NumberDataPoint) bool { return !keep(p.Attributes()) }
	switch m.Type() {
	case pmetric.MetricTypeGauge:
		m.Gauge().DataPoints().RemoveIf(number)
	case pmetric.MetricTypeSum:
		m.Sum().DataPoints().RemoveIf(number)
	case pmetric.MetricTypeHistogram:
		m.Histogram().DataPoints().RemoveIf(func(p pmetric.HistogramDataPoint) bool { return !keep(p.Attributes()) })
	case pmetric.MetricTypeExponentialHistogram:
		m.ExponentialHistogram().DataPoints().RemoveIf(func(p pmetric.ExponentialHistogramDataPoint) bool {
			return !keep(p.Attributes())
		})
	case pmetric.MetricTypeSummary:
		m.Summary().DataPoints().RemoveIf(func(p pmetric.SummaryDataPoint) bool { return !keep(p.Attributes()) })
	}
}

// TraceKey returns the key whose owner gets the spans of a trace.
func TraceKey(id pcommon.TraceID) owner.Key { return owner.Key(xxhash.Sum64(id[:])) }

// hashResource returns the key for the items of a resource that have no key of their own.
func (k Keys) hashResource(resource pcommon.Map) owner.Key {
	if k.Routing == ByResource || k.Routing == ByStream {
		return hashMap(resource)
	}
	if v, ok := resource.Get("service.name"); ok {
		return owner.StringKey(v.AsString())
	}
	return owner.StringKey("")
}

// hashAttributes returns the key of a span from the configured attributes. span.name and span.kind
// refer to fields of the span.
func (k Keys) hashAttributes(span ptrace.Span, resource pcommon.Map) owner.Key {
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

// hashMap returns the key of attributes, regardless of their order.
func hashMap(m pcommon.Map) owner.Key {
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
