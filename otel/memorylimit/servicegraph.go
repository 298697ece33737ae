package memorylimit

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/open-telemetry/opentelemetry-collector-contrib/connector/servicegraphconnector"
	"go.opentelemetry.io/collector/component"
	"go.opentelemetry.io/collector/connector"
	"go.opentelemetry.io/collector/consumer"
	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/pmetric"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/divvy-collector/divvy/base/cache"
)

const (
	edgeRetention = 15 * time.Minute // of the library, for an idle edge
	edgeBytes     = 1536             // without its labels
)

// ServiceGraph returns the factory of the library's connector, which ignores the spans of new edges
// while the memory budget is used up.
func ServiceGraph() connector.Factory {
	f := servicegraphconnector.NewFactory()
	create := func(
		ctx context.Context, set connector.Settings, c component.Config, next consumer.Metrics,
	) (connector.Traces, error) {
		inner, err := f.CreateTracesToMetrics(ctx, set, c, partSender{next}) // it fills in the defaults
		if err != nil {
			return nil, err
		}

		cfg := c.(*servicegraphconnector.Config)
		return &edgeFilter{
			Traces:       inner,
			known:        keySet{retention: edgeRetention + cfg.CacheLoop},
			serverLabels: cfg.Dimensions,
			clientLabels: slices.Concat(cfg.Dimensions, cfg.DatabaseNameAttributes, cfg.VirtualNodePeerAttributes),
			unpaired:     cache.New[callID, edgeSide](4*cfg.Store.MaxItems, 64<<20),
		}, nil
	}

	return connector.NewFactory(f.Type(), f.CreateDefaultConfig,
		connector.WithTracesToMetrics(create, f.TracesToMetricsStability()))
}

// An edgeFilter admits each side of a call, which alone may become an edge to a virtual node, and
// then the pair of both sides.
type edgeFilter struct {
	connector.Traces
	clientLabels, serverLabels []string // attributes that distinguish edges
	known                      keySet
	unpaired                   *cache.Cache[callID, edgeSide] // guarded by known.mu
}

// A callID identifies a call by its client span.
type callID struct {
	trace pcommon.TraceID
	span  pcommon.SpanID
}

// An edgeSide describes the labels that the client or the server contributes to an edge.
type edgeSide struct {
	hash     uint64
	bytes    int
	isServer bool
}

func (f *edgeFilter) Start(ctx context.Context, host component.Host) error {
	f.known.start(host)
	return f.Traces.Start(ctx, host)
}

func (f *edgeFilter) Shutdown(ctx context.Context) error {
	defer f.known.release()
	return f.Traces.Shutdown(ctx)
}

func (f *edgeFilter) ConsumeTraces(ctx context.Context, data ptrace.Traces) error {
	if f.known.account != nil {
		f.removeRejected(data)
	}
	return f.Traces.ConsumeTraces(ctx, data)
}

func (f *edgeFilter) removeRejected(data ptrace.Traces) {
	f.known.mu.Lock()
	defer f.known.mu.Unlock()

	f.known.expireKeys()

	for _, r := range data.ResourceSpans().All() {
		for _, s := range r.ScopeSpans().All() {
			s.Spans().RemoveIf(func(span ptrace.Span) bool { return !f.admitSpan(r.Resource().Attributes(), span) })
		}
	}
}

func (f *edgeFilter) admitSpan(resource pcommon.Map, span ptrace.Span) bool {
	id := callID{span.TraceID(), span.SpanID()}
	labels := f.clientLabels
	own := edgeSide{}
	switch span.Kind() {
	case ptrace.SpanKindClient, ptrace.SpanKindProducer:
	case ptrace.SpanKindServer, ptrace.SpanKindConsumer:
		id.span = span.ParentSpanID()
		labels = f.serverLabels
		own.isServer = true
	default:
		return true
	}

	own.hash = combineHash(uint64(span.Kind()), span.Status().Code() == ptrace.StatusCodeError)
	own.addLabel(resource, "service.name")
	for _, name := range labels {
		own.addLabel(resource, name)
		own.addLabel(span.Attributes(), name)
	}

	if !f.admitEdge(own.hash, own.bytes) {
		return false
	}

	if span.Kind() != ptrace.SpanKindConsumer || span.Links().Len() == 0 {
		return f.admitPair(id, own)
	}

	for _, link := range span.Links().All() { // they name its producers
		if !f.admitPair(callID{link.TraceID(), link.SpanID()}, own) {
			return false
		}
	}
	return true
}

// admitPair admits the edge of a call if its other side is known, and otherwise stores this side.
func (f *edgeFilter) admitPair(id callID, own edgeSide) bool {
	if other, ok := f.unpaired.Get(id); ok && other.isServer != own.isServer {
		return f.admitEdge(own.hash+other.hash, own.bytes+other.bytes)
	}

	f.unpaired.Put(id, own, 64)
	return true
}

func (f *edgeFilter) admitEdge(key uint64, labelBytes int) bool {
	return f.known.touch(key) || f.known.admitKey(key, edgeBytes+2*labelBytes, true)
}

func (s *edgeSide) addLabel(attributes pcommon.Map, name string) {
	if value, ok := attributes.Get(name); ok {
		text := value.AsString()
		s.hash = combineHash(s.hash, [2]string{name, text})
		s.bytes += attributeBytes + len(name) + len(text)
	}
}

// maxPartPoints bounds the histograms that the next component gets at a time. It may turn each
// bucket into a sample.
const maxPartPoints = 500

// A partSender passes on a large flush in parts.
type partSender struct{ consumer.Metrics }

func (s partSender) ConsumeMetrics(ctx context.Context, data pmetric.Metrics) (err error) {
	if data.DataPointCount() <= maxPartPoints {
		return s.Metrics.ConsumeMetrics(ctx, data)
	}

	scope := data.ResourceMetrics().At(0).ScopeMetrics().At(0) // the library has one
	send := func(m pmetric.Metric) {
		part := pmetric.NewMetrics()
		to := part.ResourceMetrics().AppendEmpty().ScopeMetrics().AppendEmpty()
		scope.Scope().CopyTo(to.Scope())
		m.MoveTo(to.Metrics().AppendEmpty())
		err = errors.Join(err, s.Metrics.ConsumeMetrics(ctx, part))
	}

	for _, m := range scope.Metrics().All() {
		switch m.Type() {
		case pmetric.MetricTypeSum:
			points := func(m pmetric.Metric) pmetric.NumberDataPointSlice { return m.Sum().DataPoints() }
			splitPoints(m, pmetric.NewNumberDataPointSlice(), points, send)
		case pmetric.MetricTypeHistogram:
			points := func(m pmetric.Metric) pmetric.HistogramDataPointSlice { return m.Histogram().DataPoints() }
			splitPoints(m, pmetric.NewHistogramDataPointSlice(), points, send)
		default:
			send(m)
		}
	}
	return err
}

type movableList[P, L any] interface {
	Len() int
	At(int) P
	AppendEmpty() P
	MoveAndAppendTo(L)
}

// splitPoints moves the points of m to all, and sends them in copies of m.
func splitPoints[P interface{ MoveTo(P) }, L movableList[P, L]](
	m pmetric.Metric, all L, points func(pmetric.Metric) L, send func(pmetric.Metric),
) {
	points(m).MoveAndAppendTo(all)

	for first := 0; first < all.Len(); first += maxPartPoints {
		part := pmetric.NewMetric()
		m.CopyTo(part)
		for i := first; i < min(first+maxPartPoints, all.Len()); i++ {
			all.At(i).MoveTo(points(part).AppendEmpty())
		}
		send(part)
	}
}
