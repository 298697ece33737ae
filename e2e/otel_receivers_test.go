package e2e

import (
	"fmt"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/testkit/receivers/loki"
)

// Data from the OpenTelemetry SDK arrives at Prometheus and VictoriaLogs over OTLP, remote write
// and the Loki push API. Prometheus stores the same series with both protocols.
func TestOtelSDKToPrometheusAndVictoriaLogs(t *testing.T) {
	t.Parallel()
	l := newLogFixture(t, loki.Config{})
	v := startVictoriaLogs(l)
	p := newPrometheus(l)
	l.configure(fmt.Sprintf(`
otelcol.receiver.otlp "in" {
  grpc {
    endpoint = "%[1]s:24317"
  }

  http {
    endpoint = "%[1]s:24318"
  }

  output {
    metrics = [otelcol.exporter.otlphttp.prometheus.input, otelcol.exporter.prometheus.out.input]
    logs    = [otelcol.exporter.otlphttp.victoria.input, otelcol.exporter.loki.out.input]
    traces  = [otelcol.exporter.debug.none.input]
  }
}

otelcol.exporter.debug "none" { }

otelcol.exporter.otlphttp "prometheus" {
  client {
    endpoint = "%[2]s/api/v1/otlp"
  }
}

otelcol.exporter.otlphttp "victoria" {
  client {
    endpoint = "%[3]s/insert/opentelemetry"
  }
}

otelcol.exporter.prometheus "out" {
  forward_to = [prometheus.remote_write.out.receiver]
}

prometheus.remote_write "out" {
  external_labels = {via = "remote write"}

  endpoint {
    url = "%[2]s/api/v1/write"
  }
}

otelcol.exporter.loki "out" {
  forward_to = [loki.write.out.receiver]
}

loki.write "out" {
  endpoint {
    url = "%[3]s/insert/loki/api/v1/push"
  }
}
`, l.host, p.url, v.url))
	l.start()
	(&otelFixture{fixture: l.fixture, divvy: l.divvy}).sendWithSDK()

	const overOTLP = `{__name__="sales_total", instance="1", item="book", job="eu/shop"} 3`
	want := []string{strings.Replace(overOTLP, "}", `, via="remote write"}`, 1), overOTLP}
	var got []string
	l.waitUntil(30*time.Second, "Prometheus has the metric twice", func() bool {
		got = p.query("sales_total")
		return len(got) >= 2
	})
	if !slices.Equal(got, want) {
		t.Errorf("Prometheus has %q; want %q", got, want)
	}
	l.waitUntil(30*time.Second, "VictoriaLogs has the line twice", func() bool {
		body, err := v.get("/select/logsql/query?query=" + url.QueryEscape("_msg:sold or body:sold")) // Loki's line is an object
		return err == nil && strings.Count(string(body), "\n") == 2
	})
	l.stop()
}
