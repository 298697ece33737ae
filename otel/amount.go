package otel

import (
	"iter"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/plog"
	"go.opentelemetry.io/collector/pdata/pmetric"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/otel/wire"
)

// units are the names of the items of each signal.
var units = map[wire.Signal]accounting.Unit{
	wire.Metrics: accounting.DataPoints,
	wire.Logs:    accounting.LogRecords,
	wire.Traces:  accounting.Spans,
}

// FindUnit returns the unit of the items of a signal, or "" for an unknown signal.
func FindUnit(s wire.Signal) accounting.Unit { return units[s] }

// An amount describes the items of one request.
type amount struct {
	unit    accounting.Unit
	items   int
	service string // of the first resource
}

// CountItems returns the number of items in a wire.Request, or in decoded metrics, logs or traces.
func CountItems(data any) int { return measureItems(data).items }

// measureItems returns the amount of a wire.Request, or of decoded metrics, logs or traces.
func measureItems(data any) amount {
	switch d := data.(type) {
	case wire.Request:
		a := amount{unit: units[d.Signal], items: d.Items}
		for a.service = range d.ByService() {
			break
		}
		return a
	case pmetric.Metrics:
		return amount{accounting.DataPoints, d.DataPointCount(), findService(d.ResourceMetrics().All())}
	case plog.Logs:
		return amount{accounting.LogRecords, d.LogRecordCount(), findService(d.ResourceLogs().All())}
	}

	d := data.(ptrace.Traces)
	return amount{accounting.Spans, d.SpanCount(), findService(d.ResourceSpans().All())}
}

// findService returns the service.name of the first resource that has one.
func findService[R interface{ Resource() pcommon.Resource }](resources iter.Seq2[int, R]) string {
	for _, r := range resources {
		if name, ok := r.Resource().Attributes().Get("service.name"); ok {
			return name.AsString()
		}
	}
	return ""
}
