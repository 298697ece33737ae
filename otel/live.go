package otel

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/plog"
	"go.opentelemetry.io/collector/pdata/pmetric"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/divvy-collector/divvy/otel/wire"
	"github.com/divvy-collector/divvy/telemetry/live"
)

// ReportLive counts data in the flow and shows it in the feed.
func ReportLive(feed *live.Feed, flow *live.Flow, data any) {
	flow.Add(CountItems(data))
	if feed.Watched() {
		describeItems(data, feed.Publish)
		feed.PublishRequest(func() string { return encodeJSON(data) })
	}
}

// encodeJSON returns data as a request of OTLP in JSON.
func encodeJSON(data any) (text string) {
	var encoded []byte
	switch d := data.(type) {
	case wire.Request:
		_ = Input{ // the request is valid
			Metrics: func(_ context.Context, d pmetric.Metrics) error { text = encodeJSON(d); return nil },
			Logs:    func(_ context.Context, d plog.Logs) error { text = encodeJSON(d); return nil },
			Traces:  func(_ context.Context, d ptrace.Traces) error { text = encodeJSON(d); return nil },
		}.Decode(context.Background(), d)
		return text
	case pmetric.Metrics:
		encoded, _ = new(pmetric.JSONMarshaler).MarshalMetrics(d)
	case plog.Logs:
		encoded, _ = new(plog.JSONMarshaler).MarshalLogs(d)
	case ptrace.Traces:
		encoded, _ = new(ptrace.JSONMarshaler).MarshalTraces(d)
	}
	return string(encoded)
}

// describeItems calls emit for each metric, log record or span.
func describeItems(data any, emit func(text func() string)) {
	switch d := data.(type) {
	case wire.Request:
		_ = Input{ // the request is valid
			Metrics: func(_ context.Context, d pmetric.Metrics) error { describeMetrics(d, emit); return nil },
			Logs:    func(_ context.Context, d plog.Logs) error { describeLogs(d, emit); return nil },
			Traces:  func(_ context.Context, d ptrace.Traces) error { describeTraces(d, emit); return nil },
		}.Decode(context.Background(), d)
	case pmetric.Metrics:
		describeMetrics(d, emit)
	case plog.Logs:
		describeLogs(d, emit)
	case ptrace.Traces:
		describeTraces(d, emit)
	}
}

// A liveFeed is a *live.Feed. The decoder of the configuration language inspects the type of a
// Gate, and would overflow its stack on that recursive type.
type liveFeed interface {
	Watched() bool
	Publish(line func() string)
}

// A watchList has the texts of the items that have entered a watched component and not left it.
type watchList struct {
	mu    sync.Mutex
	texts map[string]int
}

// add adds n to the count of each item. A nil list ignores them.
func (l *watchList) add(data any, n int) {
	if l != nil {
		l.mu.Lock()
		defer l.mu.Unlock()
		describeItems(data, func(text func() string) { l.texts[text()] += n })
	}
}

// showMissing shows the remaining items, each with a prefix.
func (l *watchList) showMissing(feed liveFeed, prefix string) {
	if l == nil {
		return
	}

	l.mu.Lock()
	defer l.mu.Unlock()

	for _, text := range slices.Sorted(maps.Keys(l.texts)) {
		for range l.texts[text] {
			feed.Publish(func() string { return prefix + text })
		}
	}
}

func describeMetrics(data pmetric.Metrics, emit func(text func() string)) {
	for _, r := range data.ResourceMetrics().All() {
		for _, s := range r.ScopeMetrics().All() {
			for _, m := range s.Metrics().All() {
				emit(func() string {
					return fmt.Sprintf("metric: name=%q, type=%s, unit=%q, points=%d, resource=%s",
						m.Name(), m.Type(), m.Unit(), countPoints(m), formatAttributes(r.Resource().Attributes()))
				})
			}
		}
	}
}

// countPoints returns how many data points m has.
func countPoints(m pmetric.Metric) int {
	switch m.Type() {
	case pmetric.MetricTypeGauge:
		return m.Gauge().DataPoints().Len()
	case pmetric.MetricTypeSum:
		return m.Sum().DataPoints().Len()
	case pmetric.MetricTypeHistogram:
		return m.Histogram().DataPoints().Len()
	case pmetric.MetricTypeExponentialHistogram:
		return m.ExponentialHistogram().DataPoints().Len()
	case pmetric.MetricTypeSummary:
		return m.Summary().DataPoints().Len()
	}
	return 0
}

func describeLogs(data plog.Logs, emit func(text func() string)) {
	for _, r := range data.ResourceLogs().All() {
		for _, s := range r.ScopeLogs().All() {
			for _, l := range s.LogRecords().All() {
				emit(func() string {
					return fmt.Sprintf("log: severity=%q, body=%q, attributes=%s, resource=%s",
						l.SeverityText(), l.Body().AsString(),
						formatAttributes(l.Attributes()), formatAttributes(r.Resource().Attributes()))
				})
			}
		}
	}
}

func describeTraces(data ptrace.Traces, emit func(text func() string)) {
	for _, r := range data.ResourceSpans().All() {
		for _, s := range r.ScopeSpans().All() {
			for _, x := range s.Spans().All() {
				emit(func() string {
					took := x.EndTimestamp().AsTime().Sub(x.StartTimestamp().AsTime())
					return fmt.Sprintf("span: name=%q, trace=%s, span=%s, took=%s, status=%s, attributes=%s, resource=%s",
						x.Name(), x.TraceID(), x.SpanID(), took, x.Status().Code(),
						formatAttributes(x.Attributes()), formatAttributes(r.Resource().Attributes()))
				})
			}
		}
	}
}

// formatAttributes formats m as {name="value", ...}.
func formatAttributes(m pcommon.Map) string {
	text := "{"
	for name, value := range m.All() {
		if len(text) > 1 {
			text += ", "
		}
		text += fmt.Sprintf("%s=%q", name, value.AsString())
	}
	return text + "}"
}
