package otelcol

import (
	"reflect"
	"slices"

	"github.com/grafana/alloy/syntax"
	"go.opentelemetry.io/collector/component"

	"github.com/divvy-collector/divvy/otel"
	"github.com/divvy-collector/divvy/otel/wire"
	kinds "github.com/divvy-collector/divvy/pipeline/component"
)

// A Consumer is the capsule around what takes data: the export `input`, and the elements
// of the lists in `output`. Consumers are equal if they have the same Door.
type Consumer struct{ Door *otel.Gate }

// A Handler is the capsule around an extension: the export `handler` of otelcol.auth.*.
type Handler struct{ Extension *otel.Extension }

var (
	_ syntax.Capsule = Consumer{}
	_ syntax.Capsule = Handler{}
)

// AlloyCapsule marks the type as a capsule of the language.
func (Consumer) AlloyCapsule() {}

// AlloyCapsule marks the type as a capsule of the language.
func (Handler) AlloyCapsule() {}

// id returns the extension's; any, while it is only checked whether there may be one.
func (h Handler) id() component.ID {
	if h.Extension == nil {
		return component.MustNewID("auth")
	}
	return h.Extension.ID
}

// consumerExports are the exports of what others send to.
type consumerExports struct {
	Input Consumer `alloy:"input,attr"`
}

// handlerExports are the exports of otelcol.auth.*.
type handlerExports struct {
	Handler Handler `alloy:"handler,attr"`
}

// output is the block output of what sends to others.
type output struct {
	Metrics []Consumer `alloy:"metrics,attr,optional"`
	Logs    []Consumer `alloy:"logs,attr,optional"`
	Traces  []Consumer `alloy:"traces,attr,optional"`
}

// findOutput returns the block output of derived arguments; an empty one if they have none.
func findOutput(args any) *output {
	if f := reflect.ValueOf(args).FieldByName("Output"); f.IsValid() && !f.IsNil() {
		return f.Interface().(*output)
	}
	return &output{}
}

// listSignals returns those for which a target is written.
func (o *output) listSignals() []wire.Signal {
	consumers := map[wire.Signal][]Consumer{wire.Metrics: o.Metrics, wire.Logs: o.Logs, wire.Traces: o.Traces}
	return slices.DeleteFunc(slices.Clone(wire.Signals[:]), func(s wire.Signal) bool { return len(consumers[s]) == 0 })
}

// buildTargets returns where data go; a null in a list is left out.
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

// debugMetrics is the block debug_metrics.
type debugMetrics struct {
	// LowCardinality leaves attributes out that have a value for each peer.
	LowCardinality bool `alloy:"disable_high_cardinality_metrics,attr,optional"`

	// Level has no effect: there is one.
	Level string `alloy:"level,attr,optional"`
}

// SetToDefault sets the documented defaults.
func (d *debugMetrics) SetToDefault() { *d = debugMetrics{LowCardinality: true, Level: "detailed"} }

// exportInput exports the input of a component, which counts its data and gets the panics that they cause.
func exportInput(env kinds.Env, input *otel.Gate, role otel.Role) {
	env.Export(consumerExports{Consumer{input.ReportTo(env.Supervisor).CountIn(env.Flow.Ledger(), env.Live, role)}})
}
