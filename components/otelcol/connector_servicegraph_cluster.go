package otelcol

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
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/divvy-collector/divvy/base/supervise"
	"github.com/divvy-collector/divvy/otel"
	"github.com/divvy-collector/divvy/otel/loadbalance"
	kinds "github.com/divvy-collector/divvy/pipeline/component"
)

// A clusteredGraph is otelcol.connector.servicegraph in a cluster. The two spans of a call may arrive at
// different nodes, so each node sends its spans to the owner of their trace. It keeps those that the
// owner does not accept. A request is:
//
//	| version 1 | the tenant, as from Origin.Prepend | TracesData of OTLP |
type clusteredGraph struct {
	*instance
	env kinds.Env
}

const (
	graphRequestVersion = 1

	maxGraphBytes = 1000 << 10 // the limit of Env.Ask
	maxGraphSpans = 1000       // in one request; most need about 100 bytes

	// graphTimeout is how long a hanging peer can delay a sender. Half of the default time for which
	// a span waits for its partner is still left then.
	graphTimeout = time.Second
)

// A fromPeerKey marks the context of spans that another node has sent. They are not sent on, even if
// the nodes disagree about their owner.
type fromPeerKey struct{}

// Answer implements component.Answerer.
func (g clusteredGraph) Answer(ctx context.Context, _ string, request []byte) ([]byte, error) {
	if len(request) == 0 || request[0] != graphRequestVersion {
		return nil, errors.New("the request has an unknown version")
	}

	origin, body := otel.CutOrigin(request[1:])
	spans, err := new(ptrace.ProtoUnmarshaler).UnmarshalTraces(body)
	if err != nil {
		return nil, err
	}
	return nil, g.runner.Gate().Traces(context.WithValue(origin.Restore(ctx), fromPeerKey{}, true), spans)
}

// newFactory returns the factory of one tenant's connector.
func (g clusteredGraph) newFactory(origin otel.Origin) component.Factory {
	f := g.kind.factory().(connector.Factory)

	// An origin may hold credentials, which stay on their node if backlogs do.
	if origin != "" && g.env.HandOver == nil {
		return f
	}

	create := func(
		ctx context.Context, set connector.Settings, c component.Config, next consumer.Metrics,
	) (connector.Traces, error) {
		inner, err := f.CreateTracesToMetrics(ctx, set, c, next)
		cfg := c.(*servicegraphconnector.Config)
		names := slices.Concat(cfg.Dimensions, cfg.DatabaseNameAttributes, cfg.VirtualNodePeerAttributes)
		return &callRouter{Traces: inner, env: g.env, origin: origin, attributes: append(names, "service.name")}, err
	}
	return connector.NewFactory(f.Type(), f.CreateDefaultConfig,
		connector.WithTracesToMetrics(create, f.TracesToMetricsStability()))
}

// A callRouter passes each span to the connector of the node that owns its call.
type callRouter struct {
	connector.Traces
	env        kinds.Env
	origin     otel.Origin
	attributes []string // that the connector reads
}

// ConsumeTraces implements consumer.Traces.
func (r *callRouter) ConsumeTraces(ctx context.Context, d ptrace.Traces) error {
	if ctx.Value(fromPeerKey{}) != nil {
		return r.Traces.ConsumeTraces(ctx, d)
	}

	view := r.env.View.Load()
	now := time.Now()
	parts := splitCalls(d, r.attributes, func(trace pcommon.TraceID) string {
		if m, ok := view.Owner(loadbalance.TraceKey(trace), now); ok {
			return m.Name
		}
		return r.env.Self
	})

	errs := make([]error, len(parts))
	var sending supervise.Parallel
	for i, p := range parts {
		sending.Go(func() {
			if p.node == r.env.Self || !r.trySend(ctx, p) {
				errs[i] = r.Traces.ConsumeTraces(ctx, p.spans)
			}
		})
	}
	sending.Wait()
	return errors.Join(errs...)
}

// trySend reports whether the owner has accepted p.
func (r *callRouter) trySend(ctx context.Context, p *callPart) bool {
	var encoder ptrace.ProtoMarshaler
	if encoder.TracesSize(p.spans) > maxGraphBytes {
		return false
	}

	ctx, cancel := context.WithTimeout(ctx, graphTimeout)
	defer cancel()

	body, err := encoder.MarshalTraces(p.spans)
	if err == nil {
		_, err = r.env.Ask(ctx, p.node, append([]byte{graphRequestVersion}, r.origin.Prepend(body)...))
	}
	return err == nil
}

// A callPart is a request for one node.
type callPart struct {
	node  string
	spans ptrace.Traces
	count int

	resource int              // index in the input of the last resource in spans
	last     ptrace.SpanSlice // the spans of that resource
}

// splitCalls returns the spans of d that are a side of a call, by owner. It copies only the named attributes.
func splitCalls(d ptrace.Traces, attributes []string, findOwner func(pcommon.TraceID) string) (parts []*callPart) {
	open := map[string]*callPart{}
	add := func(resource int, span ptrace.Span, node string) ptrace.Span {
		p := open[node]
		if p == nil || p.count == maxGraphSpans {
			p = &callPart{node: node, spans: ptrace.NewTraces(), resource: -1}
			open[node] = p
			parts = append(parts, p)
		}

		if p.resource != resource {
			to := p.spans.ResourceSpans().AppendEmpty()
			copyAttributes(to.Resource().Attributes(), d.ResourceSpans().At(resource).Resource().Attributes(), attributes)
			p.resource = resource
			p.last = to.ScopeSpans().AppendEmpty().Spans()
		}

		p.count++
		return copyCallSide(p.last.AppendEmpty(), span, attributes)
	}

	for i, r := range d.ResourceSpans().All() {
		for _, s := range r.ScopeSpans().All() {
			for _, span := range s.Spans().All() {
				switch kind := span.Kind(); {
				case kind == ptrace.SpanKindInternal, kind == ptrace.SpanKindUnspecified:
				case kind == ptrace.SpanKindConsumer && span.Links().Len() > 0:
					for node, links := range splitLinks(span, findOwner) {
						links.MoveAndAppendTo(add(i, span, node).Links())
					}
				default:
					add(i, span, findOwner(span.TraceID()))
				}
			}
		}
	}
	return parts
}

// splitLinks returns the links of a consumer by the owner of the producer that they name.
func splitLinks(span ptrace.Span, findOwner func(pcommon.TraceID) string) map[string]ptrace.SpanLinkSlice {
	byOwner := map[string]ptrace.SpanLinkSlice{}
	for _, link := range span.Links().All() {
		node := findOwner(link.TraceID())
		if _, ok := byOwner[node]; !ok {
			byOwner[node] = ptrace.NewSpanLinkSlice()
		}

		to := byOwner[node].AppendEmpty()
		to.SetTraceID(link.TraceID())
		to.SetSpanID(link.SpanID())
	}
	return byOwner
}

// copyCallSide copies the fields that the connector reads, except for links, and returns to.
func copyCallSide(to, from ptrace.Span, attributes []string) ptrace.Span {
	to.SetTraceID(from.TraceID())
	to.SetSpanID(from.SpanID())
	to.SetParentSpanID(from.ParentSpanID())
	to.SetKind(from.Kind())
	to.SetStartTimestamp(from.StartTimestamp())
	to.SetEndTimestamp(from.EndTimestamp())
	to.Status().SetCode(from.Status().Code())
	copyAttributes(to.Attributes(), from.Attributes(), attributes)
	return to
}

func copyAttributes(to, from pcommon.Map, names []string) {
	for _, name := range names {
		if v, ok := from.Get(name); ok {
			v.CopyTo(to.PutEmpty(name))
		}
	}
}
