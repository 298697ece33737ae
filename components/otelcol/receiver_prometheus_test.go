package otelcol

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/components/args"
	"github.com/divvy-collector/divvy/components/prometheus"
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

func TestScrapedMetricsKeepTheirTypesByDefault(t *testing.T) {
	target := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		io.WriteString(w, `# TYPE orders_total counter
orders_total 7
# TYPE latency histogram
latency_bucket{le="1"} 2
latency_bucket{le="+Inf"} 3
latency_sum 4
latency_count 3
`)
	}))
	t.Cleanup(target.Close)

	b := newBackend(t)
	env := kinds.Env{Dir: t.TempDir(), Self: "a", View: cell.New(owner.Alone("a"))}
	startNodeWithEnv(t, env, b.buildConfig("", "", fmt.Sprintf(`
		prometheus.scrape "x" {
			targets = [{"__address__" = %q}]; scrape_interval = "1s"; scrape_timeout = "1s"
			forward_to = [otelcol.receiver.prometheus.x.receiver]
		}
		otelcol.receiver.prometheus "x" { output { metrics = OUT } }`, target.Listener.Addr())), prometheus.Scrape())

	b.awaitTexts(`"name":"orders_total","sum"`, `"isMonotonic":true`, `"name":"latency","histogram"`)
}
