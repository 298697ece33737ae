package otelcol

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/otel/wire"
	kinds "github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/testkit/testenv"
)

// With the same configuration on all nodes, the spans of a trace are routed to one node, wherever
// they arrive.
func TestSpansOfATraceReachOneNode(t *testing.T) {
	testenv.RequireLinux(t, "further loopback addresses")
	hosts := map[string]string{"a": "127.0.0.2", "b": "127.0.0.3", "c": "127.0.0.4"}
	view := owner.NewView(owner.Member{Name: "a"}, owner.Member{Name: "b"}, owner.Member{Name: "c"})
	port := reserveAddrs(t, 1)[0].(string)
	port = port[strings.LastIndexByte(port, ':')+1:]
	sinks, addrs := map[string]*recorder{}, reserveAddrs(t, 3)
	for i, name := range []string{"a", "b", "c"} {
		sinks[name] = &recorder{}
		startNodeWithEnv(t, kinds.Env{Dir: t.TempDir(), Self: name, View: cell.New(view), Host: func(node string) string { return hosts[node] }}, fmt.Sprintf(`
otelcol.receiver.otlp "in" {
	http { endpoint = %q }
	output { traces = [otelcol.exporter.loadbalancing.traces.input] }
}
otelcol.exporter.loadbalancing "traces" {
	resolver { cluster { port = %s } }
	protocol { otlp { client { tls { insecure = true } } } }
}
otelcol.receiver.otlp "mine" {
	grpc { endpoint = "%s:%s" }
	output { traces = [test.inbox.end.input] }
}
test.inbox "end" { }`, addrs[i], port, hosts[name], port), sinks[name].kind())
	}
	const traces = 12
	for trace := range traces {
		for i := range addrs {
			postJSON(t, addrs[i], "traces", fmt.Sprintf(`{"resourceSpans": [{"scopeSpans": [{"spans": [{"name": "%d/%d", "traceId": "%032x", "spanId": "0102030405060708"}]}]}]}`, trace, i, trace+1))
		}
	}
	all := func() (list []string) {
		for _, end := range sinks {
			list = append(list, end.list()...)
		}
		return list
	}
	waitFor(t, func() bool { return len(all()) == 3*traces }, func() string { return fmt.Sprint(all()) })
	for name, end := range sinks {
		got := end.list()
		if len(got) == 3*traces {
			t.Errorf("%s received all spans", name)
		}
		for _, span := range got {
			trace, _, _ := strings.Cut(span, "/")
			if !slices.Contains(got, trace+"/0") || !slices.Contains(got, trace+"/1") || !slices.Contains(got, trace+"/2") {
				t.Errorf("trace %s is divided: %s has %q", trace, name, got)
			}
		}
	}
}

// The metrics of members share their names with the metrics of other exporters without a conflict.
func TestBalancerMetricsCoexistWithAnotherExporter(t *testing.T) {
	sinks := reserveAddrs(t, 2)
	n := startNode(t, t.TempDir(), fmt.Sprintf(`
otelcol.exporter.otlp "one" {
	client { endpoint = %q }
}
otelcol.exporter.loadbalancing "many" {
	resolver { static { hostnames = [%q] } }
	protocol { otlp { client { tls { insecure = true } } } }
}`, sinks...))
	waitFor(t, func() bool { return n.countSeries("otelcol_exporter_queue_size") == 2*len(wire.Signals) }, func() string { return "a queue is not counted" })
}
