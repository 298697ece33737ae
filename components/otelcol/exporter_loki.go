package otelcol

import (
	"context"
	"sync/atomic"
	"time"

	"go.opentelemetry.io/collector/pdata/plog"

	"github.com/divvy-collector/divvy/components/loki"
	"github.com/divvy-collector/divvy/internal/otel/admission"
	"github.com/divvy-collector/divvy/internal/runtime/accounting"
	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/logs/arrival"
	"github.com/divvy-collector/divvy/logs/otlp"
	"github.com/divvy-collector/divvy/otel"
	kinds "github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry/live"
)

// exporterLoki returns the component type otelcol.exporter.loki.
func exporterLoki() kinds.Kind {
	return kinds.Of[lokiArguments, consumerExports]("otelcol.exporter.loki", newLokiExporter).Shows(live.Logs)
}

// lokiArguments are the arguments of otelcol.exporter.loki.
type lokiArguments struct {
	ForwardTo []loki.Receiver `alloy:"forward_to,attr"`
}

// A lokiExporter forwards log records as lines.
type lokiExporter struct {
	env    kinds.Env
	gate   *otel.Gate
	tables arrival.Tables
	next   atomic.Pointer[logs.Sink]
}

func newLokiExporter(env kinds.Env, a lokiArguments) (kinds.Instance[lokiArguments], error) {
	l := &lokiExporter{env: env, gate: otel.NewGate(env.ID)}
	env.Flow.Ledger().MarkCreated(accounting.Lines)
	exportInput(env, l.gate, otel.Converts)
	return l, l.Update(a)
}

// Update replaces the receivers. Requests in progress use the previous receivers.
func (l *lokiExporter) Update(a lokiArguments) error {
	next := logs.Fanout(loki.Sinks(a.ForwardTo))
	l.next.Store(&next)
	return nil
}

// Run accepts logs until ctx is done.
func (l *lokiExporter) Run(ctx context.Context) error {
	l.gate.Open(otel.Input{Logs: func(ctx context.Context, d plog.Logs) error {
		estimate := func() int { return admission.EstimateLines(d) }
		return admission.Expand(l.env.Memory, estimate, func() error { return l.consumeLogs(ctx, d) })
	}})

	<-ctx.Done()
	l.gate.Close()
	return nil
}

// consumeLogs returns once the receivers have accepted all lines.
func (l *lokiExporter) consumeLogs(ctx context.Context, d plog.Logs) error {
	table := l.tables.Take()
	defer l.tables.Give(table)

	list, err := otlp.Lines(d, table, time.Now().UnixNano())
	if err != nil {
		l.env.Log.Warn("log records dropped", "err", err)
		dropped := d.LogRecordCount() - len(list)
		l.env.Flow.Ledger().AddFailed(accounting.Lines, dropped, accounting.Failure{Error: err.Error()})
	}

	for _, e := range list {
		l.env.Live.Publish(func() string { return "line: " + e.Stream.Labels.String() + " " + string(e.Line) })
	}
	if len(list) == 0 {
		return nil
	}

	err = (*l.next.Load()).Append(ctx, list)
	l.env.Flow.AddForwarded(accounting.Lines, len(list), err)
	return err
}
