package otelcol

import (
	"context"
	"slices"
	"testing"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/components/args"
	kinds "github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/sinktest"
)

// A source is a component that gives its forward_to to the test.
type source chan telemetry.Sink

type sourceArguments struct {
	ForwardTo []args.Receiver `alloy:"forward_to,attr"`
}

func (s source) Run(ctx context.Context) error { <-ctx.Done(); return nil }
func (s source) Update(sourceArguments) error  { return nil }
func (s source) kind(end telemetry.Sink) kinds.Kind {
	return kinds.Of[sourceArguments, sinksExport]("test.source", func(env kinds.Env, a sourceArguments) (kinds.Instance[sourceArguments], error) {
		if len(a.ForwardTo) > 0 {
			s <- telemetry.Fanout(args.Sinks(a.ForwardTo))
		}
		env.Export(sinksExport{Samples: args.Receiver{Sink: end}})
		return s, nil
	})
}

// Samples are unchanged after a round trip through otelcol components.
func TestSamplesPassThroughOpenTelemetry(t *testing.T) {
	in, end := make(source, 1), sinktest.NewRecorder()
	startNode(t, t.TempDir(), `
test.source "in" { forward_to = [otelcol.receiver.prometheus.a.receiver] }
otelcol.receiver.prometheus "a" {
	output { metrics = [otelcol.exporter.prometheus.b.input] }
}
otelcol.exporter.prometheus "b" { forward_to = [test.source.end.samples] }
test.source "end" { forward_to = [] }`, in.kind(end))
	sink := <-in
	lset := labels.FromStrings("__name__", "errors", "job", "shop", "instance", "a:1")
	h := sink.Resolve(lset, &telemetry.Metadata{Family: "errors", Type: "counter", Unit: "seconds"})
	if err := sink.Append(&telemetry.Batch{Epoch: sink.Epoch(), Samples: []telemetry.Sample{{Handle: h, T: 1000, V: 7}}}); err != nil {
		t.Fatal(err)
	}
	if err := sink.Flush(t.Context()); err != nil {
		t.Fatal(err)
	}
	got := end.Points()
	if !slices.ContainsFunc(got, func(p sinktest.Point) bool { return p.Series == lset.String() && p.V == 7 && p.T == 1000 }) || len(got) != 2 {
		t.Errorf("got %+v", got)
	}
	const info = `{__name__="target_info", http_scheme="http", instance="a:1", job="shop", net_host_name="a", net_host_port="1", server_address="a", server_port="1", url_scheme="http"}`
	if !slices.ContainsFunc(got, func(p sinktest.Point) bool { return p.Series == info }) {
		t.Errorf("got %+v; want also %s", got, info)
	}
}
