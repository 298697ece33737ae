package otelcol

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"go.opentelemetry.io/collector/pdata/plog"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/components/loki"
	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/logs/logsource"
	"github.com/divvy-collector/divvy/logs/otlp"
	"github.com/divvy-collector/divvy/otel"
	"github.com/divvy-collector/divvy/otel/memorylimit"
	"github.com/divvy-collector/divvy/otel/wire"
	kinds "github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/live"
)

// exporterLoki returns the component type otelcol.exporter.loki.
func exporterLoki() kinds.Kind {
	return kinds.Of[lokiArguments, consumerExports]("otelcol.exporter.loki", newLokiExporter).
		As(accounting.RoleConverter, kinds.RunsOffline).Shows(live.Logs)
}

// lokiArguments are the arguments of otelcol.exporter.loki.
type lokiArguments struct {
	ForwardTo []loki.Receiver `alloy:"forward_to,attr"`

	DefaultLabels  map[string]bool `alloy:"default_labels_enabled,attr,optional"`
	TenantHint     bool            `alloy:"honor_tenant_hint,attr,optional"`
	LegacyNames    bool            `alloy:"legacy_label_names,attr,optional"`
	NamespaceLabel bool            `alloy:"namespace_label,attr,optional"`
}

// Validate reports an unknown default label.
func (a *lokiArguments) Validate() error {
	for _, name := range slices.Sorted(maps.Keys(a.DefaultLabels)) {
		if !slices.Contains([]string{"exporter", "job", "instance", "level"}, name) {
			return fmt.Errorf("default_labels_enabled: %q is not a default label; use exporter, job, instance or level", name)
		}
	}
	return nil
}

// A lokiExporter forwards log records as lines.
type lokiExporter struct {
	env    kinds.Env
	gate   *otel.Gate
	tables logsource.StreamTables
	next   atomic.Pointer[logs.Sink]

	settings atomic.Pointer[otlp.Settings]
}

func newLokiExporter(env kinds.Env, a lokiArguments) (kinds.Instance[lokiArguments], error) {
	l := &lokiExporter{env: env, gate: otel.NewGate(env.ID)}
	env.Flow.Ledger().MarkCreated(accounting.Lines)
	l.gate.SetDemand(func(wire.Signal) telemetry.Demand { return logs.FindDemand(*l.next.Load()) })
	exportInput(env, l.gate, otel.Converts)
	return l, l.Update(a)
}

// Update replaces the arguments. Requests in progress use the previous ones.
func (l *lokiExporter) Update(a lokiArguments) error {
	l.settings.Store(&otlp.Settings{
		DefaultLabels:  a.DefaultLabels,
		TenantHint:     a.TenantHint,
		NamespaceLabel: a.NamespaceLabel,
		LegacyNames:    a.LegacyNames,
	})

	next := logs.Fanout(loki.Sinks(a.ForwardTo))
	l.next.Store(&next)
	return nil
}

// Run accepts logs until ctx is done.
func (l *lokiExporter) Run(ctx context.Context) error {
	l.gate.Open(otel.Input{Logs: func(ctx context.Context, d plog.Logs) error {
		estimate := func() int { return memorylimit.EstimateLines(d) }
		return memorylimit.Expand(l.env.Memory, estimate, func() error { return l.consumeLogs(ctx, d) })
	}})

	<-ctx.Done()
	l.gate.Close()
	return nil
}

// consumeLogs returns once the receivers have accepted all lines.
func (l *lokiExporter) consumeLogs(ctx context.Context, d plog.Logs) error {
	table := l.tables.Take()
	defer l.tables.Give(table)

	list, err := l.settings.Load().Lines(d, table, time.Now().UnixNano())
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
