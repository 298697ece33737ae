package runner

import (
	"context"
	"sync"

	"go.opentelemetry.io/collector/pdata/plog"
	"go.opentelemetry.io/collector/pdata/pmetric"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/divvy-collector/divvy/otel"
	"github.com/divvy-collector/divvy/otel/wire"
)

// The collector's memory_limiter only counts items, and forwards them within the same call. So it
// gets a placeholder with as many empty items, while the encoded request travels in the context.

type replacedKey struct{}

type placeholder struct {
	metrics pmetric.Metrics
	logs    plog.Logs
	traces  ptrace.Traces
	points  pmetric.NumberDataPointSlice
	records plog.LogRecordSlice
	spans   ptrace.SpanSlice
}

var placeholders = sync.Pool{New: func() any {
	p := &placeholder{metrics: pmetric.NewMetrics(), logs: plog.NewLogs(), traces: ptrace.NewTraces()}
	metric := p.metrics.ResourceMetrics().AppendEmpty().ScopeMetrics().AppendEmpty().Metrics().AppendEmpty()
	p.points = metric.SetEmptyGauge().DataPoints()
	p.records = p.logs.ResourceLogs().AppendEmpty().ScopeLogs().AppendEmpty().LogRecords()
	p.spans = p.traces.ResourceSpans().AppendEmpty().ScopeSpans().AppendEmpty().Spans()
	return p
}}

// replaceRequests returns the input of a limiter, which then gets placeholders for encoded requests.
func replaceRequests(in otel.Input) otel.Input {
	in.Validated = func(ctx context.Context, r wire.Request) error {
		p := placeholders.Get().(*placeholder)
		defer placeholders.Put(p)

		ctx = context.WithValue(ctx, replacedKey{}, r)
		switch r.Signal {
		case wire.Metrics:
			resizeItems(p.points, r.Items)
			return in.Metrics(ctx, p.metrics)
		case wire.Logs:
			resizeItems(p.records, r.Items)
			return in.Logs(ctx, p.logs)
		}
		resizeItems(p.spans, r.Items)
		return in.Traces(ctx, p.traces)
	}
	return in
}

type itemSlice[T any] interface {
	Len() int
	AppendEmpty() T
	RemoveIf(func(T) bool)
}

func resizeItems[T any](items itemSlice[T], n int) {
	for items.Len() < n {
		items.AppendEmpty()
	}

	items.RemoveIf(func(T) bool {
		n--
		return n < 0
	})
}

// restoreRequests returns the output of a limiter, which forwards requests in place of placeholders.
func restoreRequests(next otel.Input) otel.Input {
	return otel.Input{
		Metrics: restoreRequest(next, next.Metrics),
		Logs:    restoreRequest(next, next.Logs),
		Traces:  restoreRequest(next, next.Traces),
	}
}

func restoreRequest[D any](
	next otel.Forwarder, consume func(context.Context, D) error,
) func(context.Context, D) error {
	if consume == nil {
		return nil
	}

	return func(ctx context.Context, data D) error {
		if r, ok := ctx.Value(replacedKey{}).(wire.Request); ok {
			return next.Forward(context.WithValue(ctx, replacedKey{}, nil), r) // another limiter may follow
		}
		return consume(ctx, data)
	}
}
