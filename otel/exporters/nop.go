package exporters

import (
	"context"

	"go.opentelemetry.io/collector/component"
	"go.opentelemetry.io/collector/consumer"
	"go.opentelemetry.io/collector/exporter"
	"go.opentelemetry.io/collector/pdata/plog"
	"go.opentelemetry.io/collector/pdata/pmetric"
	"go.opentelemetry.io/collector/pdata/ptrace"
)

// Nop returns the factory of an exporter that accepts all data and drops it.
func Nop() component.Factory {
	newConfig := func() component.Config { return &struct{}{} }

	return exporter.NewFactory(component.MustNewType("nop"), newConfig,
		exporter.WithLogs(newNop[exporter.Logs], component.StabilityLevelStable),
		exporter.WithMetrics(newNop[exporter.Metrics], component.StabilityLevelStable),
		exporter.WithTraces(newNop[exporter.Traces], component.StabilityLevelStable))
}

// newNop returns a nopExporter as the exporter of one signal.
func newNop[E any](context.Context, exporter.Settings, component.Config) (E, error) {
	return any(nopExporter{}).(E), nil
}

// A nopExporter is an exporter for every signal.
type nopExporter struct {
	component.StartFunc
	component.ShutdownFunc
}

func (nopExporter) Capabilities() consumer.Capabilities                   { return consumer.Capabilities{} }
func (nopExporter) ConsumeLogs(context.Context, plog.Logs) error          { return nil }
func (nopExporter) ConsumeMetrics(context.Context, pmetric.Metrics) error { return nil }
func (nopExporter) ConsumeTraces(context.Context, ptrace.Traces) error    { return nil }
