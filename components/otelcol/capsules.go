package otelcol

import (
	"reflect"
	"slices"

	"github.com/grafana/alloy/syntax"
	"go.opentelemetry.io/collector/component"

	"github.com/divvy-collector/divvy/otel"
	"github.com/divvy-collector/divvy/otel/runner"
	"github.com/divvy-collector/divvy/otel/wire"
	kinds "github.com/divvy-collector/divvy/pipeline/component"
)

// A Consumer is the capsule that holds a component's input. It is the type of the `input` export
// and of the list elements in `output`. Consumers are equal if they hold the same gate.
type Consumer struct{ Door *otel.Gate }

// A Handler is the capsule that holds an extension. It is the type of the `handler` export of
// otelcol.auth.*.
type Handler struct{ Extension *runner.Extension }

var (
	_ syntax.Capsule = Consumer{}
	_ syntax.Capsule = Handler{}
)

// AlloyCapsule marks the type as a capsule of the configuration language.
func (Consumer) AlloyCapsule() {}

// AlloyCapsule marks the type as a capsule of the configuration language.
func (Handler) AlloyCapsule() {}

// id returns the extension's ID, or a placeholder during validation, when no extension exists.
func (h Handler) id() component.ID {
	if h.Extension == nil {
		return component.MustNewID("auth")
	}
	return h.Extension.ID
}

// consumerExports are the exports of components that accept data.
type consumerExports struct {
	Input Consumer `alloy:"input,attr"`
}

// handlerExports are the exports of otelcol.auth.*.
type handlerExports struct {
	Handler Handler `alloy:"handler,attr"`
}

// output is the output block of components that forward data.
type output struct {
	Metrics []Consumer `alloy:"metrics,attr,optional"`
	Logs    []Consumer `alloy:"logs,attr,optional"`
	Traces  []Consumer `alloy:"traces,attr,optional"`
}

// findOutput returns the output block of derived arguments, or an empty block if they have none.
func findOutput(args any) *output {
	if f := reflect.ValueOf(args).FieldByName("Output"); f.IsValid() && !f.IsNil() {
		return f.Interface().(*output)
	}
	return &output{}
}

// listSignals returns the signals that have at least one consumer.
func (o *output) listSignals() []wire.Signal {
	consumers := map[wire.Signal][]Consumer{wire.Metrics: o.Metrics, wire.Logs: o.Logs, wire.Traces: o.Traces}
	return slices.DeleteFunc(slices.Clone(wire.Signals[:]), func(s wire.Signal) bool { return len(consumers[s]) == 0 })
}

// buildTargets returns the gates of the consumers. It skips null elements.
func (o *output) buildTargets() (t otel.Targets) {
	if o != nil {
		t = otel.Targets{Metrics: listGates(o.Metrics), Logs: listGates(o.Logs), Traces: listGates(o.Traces)}
	}
	return t
}

func listGates(list []Consumer) (out []*otel.Gate) {
	for _, c := range list {
		if c.Door != nil {
			out = append(out, c.Door)
		}
	}
	return out
}

// debugMetrics is the debug_metrics block.
type debugMetrics struct {
	// LowCardinality omits attributes that have a value for each peer.
	LowCardinality bool `alloy:"disable_high_cardinality_metrics,attr,optional"`

	// Level has no effect: there is only one level.
	Level string `alloy:"level,attr,optional"`
}

// SetToDefault sets the documented defaults.
func (d *debugMetrics) SetToDefault() { *d = debugMetrics{LowCardinality: true, Level: "detailed"} }

// exportInput exports a component's input. The input counts its data and reports panics to the
// component's supervisor.
func exportInput(env kinds.Env, input *otel.Gate, role otel.Role) {
	env.Export(consumerExports{Consumer{input.ReportTo(env.Supervisor).CountIn(env.Flow.Ledger(), env.Live, role)}})
}
