package help

import (
	"slices"
	"testing"

	"github.com/grafana/alloy/syntax/parser"
)

func TestArgumentsWithoutEffectAreNamed(t *testing.T) {
	x := Load()
	f := func(text string, want ...string) {
		t.Helper()
		file, err := parser.ParseFile("a", []byte(text))
		if err != nil {
			t.Fatal(err)
		}

		var got []string
		for _, d := range x.ListIgnored(file.Body) {
			got = append(got, text[d.StartPos.Offset:d.EndPos.Offset+1])
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s: got %q; want %q", text, got, want)
		}
	}
	f(`loki.write "a" { endpoint { url = "" } }`)
	f(`loki.write "a" { max_streams = 1 }`, "max_streams")
	f(`loki.source.api "a" { grpc { listen_port = 1 } }`, "grpc")
	f(`loki.source.api "a" { http { http2 { max_handlers = 1 } } }`, "max_handlers")
	f(`loki.source.syslog "a" { listener { tls_config { server_name = "" } } }`, "server_name")
	f(`loki.process "a" { stage.match { stage.match { pipeline_name = "" } } }`, "pipeline_name")
	f(`otelcol.exporter.otlp "a" { sending_queue { batch { max_size = 1 } } }`)
	f(`prometheus.exporter.windows "a" { }`, "prometheus.exporter.windows")
	f(`tracing { }`, "tracing")
	f(`foreach "a" { enable_metrics = true }`, "enable_metrics")
	f(`declare "a" { foreach "b" { template { prometheus.relabel "c" { max_cache_size = 1 } } } }`, "max_cache_size")
}
