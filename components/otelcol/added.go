package otelcol

import (
	"go.opentelemetry.io/collector/component"
	"go.opentelemetry.io/collector/exporter"
	"go.opentelemetry.io/collector/processor"
	"go.opentelemetry.io/collector/receiver"

	"github.com/divvy-collector/divvy/otel/runner"
	"github.com/divvy-collector/divvy/otel/wire"
	kinds "github.com/divvy-collector/divvy/pipeline/component"
)

// Receiver returns the component type otelcol.receiver.NAME, for divvy.Main. Its arguments are the
// settings of the Collector's receiver, and the block output.
func Receiver(name string, newFactory func() receiver.Factory) kinds.Kind {
	k := &kind{name: "otelcol.receiver." + name, factory: adaptFactory(newFactory), isAdded: true}
	return k.toComponentKind()
}

// Processor returns the component type otelcol.processor.NAME, for divvy.Main. Its arguments are the
// settings of the Collector's processor, and the block output. It may hold data, so it has an instance
// for each tenant whose headers an exporter forwards.
func Processor(name string, newFactory func() processor.Factory) kinds.Kind {
	k := &kind{name: "otelcol.processor." + name, factory: adaptFactory(newFactory), isAdded: true, holdsData: true}

	described := k.toComponentKind()
	described.Signals = listSupportedSignals(newFactory())
	return described
}

// Exporter returns the component type otelcol.exporter.NAME, for divvy.Main. Its arguments are the
// settings of the Collector's exporter.
//
// divvy's queue on disk replaces the exporter's queue, and its retries have no time limit. Data leaves
// that queue when the exporter returns no error, or a permanent one. It starts for each signal with the
// first data.
func Exporter(name string, newFactory func() exporter.Factory) kinds.Kind {
	onDemand := func() component.Factory { return runner.OnDemandFactory{Factory: newFactory()} }
	k := &kind{name: "otelcol.exporter." + name, factory: onDemand, isAdded: true, hasQueue: true}

	described := k.toComponentKind()
	described.Signals = listSupportedSignals(newFactory())
	return described
}

// A consumerFactory is the factory of a processor or an exporter.
type consumerFactory interface {
	MetricsStability() component.StabilityLevel
	LogsStability() component.StabilityLevel
	TracesStability() component.StabilityLevel
}

func listSupportedSignals(f consumerFactory) (names []string) {
	levels := map[wire.Signal]component.StabilityLevel{
		wire.Metrics: f.MetricsStability(),
		wire.Logs:    f.LogsStability(),
		wire.Traces:  f.TracesStability(),
	}
	for _, signal := range wire.Signals {
		if levels[signal] != component.StabilityLevelUndefined {
			names = append(names, signal.String())
		}
	}
	return names
}
