package main

import (
	"context"
	"log/slog"

	"github.com/prometheus/client_golang/prometheus"
	"go.opentelemetry.io/collector/pdata/plog"
	"go.opentelemetry.io/collector/pdata/pmetric"
	"go.opentelemetry.io/collector/pdata/ptrace"
	"go.opentelemetry.io/collector/processor"
	"go.opentelemetry.io/collector/receiver"

	"github.com/divvy-collector/divvy/components/args"
	"github.com/divvy-collector/divvy/components/loki"
	"github.com/divvy-collector/divvy/components/otelcol"
	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/otel"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry"
)

// This file uses the stable names of docs/builds.md that the three components do not need, so that
// this program stops compiling if one of them changes. Your own program needs no such file.

// Adding components.
var (
	_ func(string, func() receiver.Factory) component.Kind  = otelcol.Receiver
	_ func(string, func() processor.Factory) component.Kind = otelcol.Processor

	_ = component.Of[component.None, component.None]
)

// The environment and the health of a component.
var (
	_ = component.Env{ID: "", Log: new(slog.Logger), Dir: "", Registry: prometheus.Registerer(nil)}

	// The method is stable. The name of the interface is not.
	_ component.Healther = interface{ Health() component.Health }(nil)
	_                    = []component.Health{
		{State: component.Unknown},
		{State: component.Healthy},
		{State: component.Unhealthy, Message: ""},
		{State: component.Exited},
	}
)

// A metricSink has the methods that a component needs to accept metrics.
type metricSink interface {
	Resolve(telemetry.Labels, *telemetry.Metadata) telemetry.Handle
	Epoch() telemetry.Epoch
	Append(*telemetry.Batch) error
	Flush(context.Context) error
	Release([]telemetry.Handle)
}

// Targets and metrics.
var (
	_ telemetry.Target = args.Target{}.Target
	_ metricSink       = args.Receiver{Sink: metricSink(nil)}.Sink
	_ telemetry.Sink   = metricSink(nil)
	_ error            = telemetry.ErrEpoch

	_ = telemetry.Batch{
		Epoch:      telemetry.Epoch(0),
		Samples:    []telemetry.Sample{},
		Histograms: []telemetry.HistogramSample{},
		Exemplars:  []telemetry.ExemplarSample{},
	}
)

// A logSink has the method that a component needs to accept log lines.
type logSink interface {
	Append(context.Context, []logs.Entry) error
}

// Logs.
var (
	_ logSink   = loki.Receiver{Sink: logSink(nil)}.Sink
	_ logs.Sink = logSink(nil)

	_ = logs.Entry{Stream: &logs.Stream{Labels: telemetry.Labels{}}, Time: 0, Line: []byte{}}
)

// A gate has the methods with which a component accepts and sends OTLP data.
type gate interface {
	Open(otel.Input)
	Close()
	Metrics(context.Context, pmetric.Metrics) error
	Logs(context.Context, plog.Logs) error
	Traces(context.Context, ptrace.Traces) error
}

// OTLP.
var (
	_ func(string) *otel.Gate = otel.NewGate
	_ gate                    = otelcol.Consumer{}.Door

	_ = otel.Input{Metrics: nil, Logs: nil, Traces: nil}
)
