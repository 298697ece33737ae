package e2e

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/url"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/internal/testkit/receivers/loki"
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

// A promServer is a Prometheus server that accepts remote write and OTLP.
type promServer struct {
	l   *logFixture
	url string
}

// newPrometheus runs Prometheus until the test ends.
func newPrometheus(l *logFixture) *promServer {
	t := l.fixture.t
	t.Helper()
	config := l.path("prometheus.yml")
	l.must(os.WriteFile(config, []byte("{}\n"), 0o600))
	cmd := exec.Command(buildProgram(t, prometheusProgram), "--config.file="+config, "--log.level=warn", "--web.listen-address="+l.host+":29090",
		"--storage.tsdb.path="+t.TempDir(), "--web.enable-remote-write-receiver", "--web.enable-otlp-receiver")
	cmd.Stderr = os.Stderr
	l.must(cmd.Start())
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	})
	p := &promServer{l: l, url: "http://" + l.host + ":29090"}
	l.waitUntil(30*time.Second, "Prometheus is ready", func() bool {
		_, err := fetchBody(p.url + "/-/ready")
		return err == nil
	})
	return p
}

// query returns the series that an expression gives now, each with its value.
func (p *promServer) query(expr string) (series []string) {
	p.l.fixture.t.Helper()
	body, err := fetchBody(p.url + "/api/v1/query?query=" + url.QueryEscape(expr))
	p.l.must(err)
	var response struct {
		Data struct {
			Result []struct {
				Metric map[string]string
				Value  []any
			}
		}
	}
	p.l.must(json.Unmarshal(body, &response))
	for _, r := range response.Data.Result {
		var pairs []string
		for _, name := range slices.Sorted(maps.Keys(r.Metric)) {
			pairs = append(pairs, fmt.Sprintf("%s=%q", name, r.Metric[name]))
		}
		series = append(series, fmt.Sprintf("{%s} %v", strings.Join(pairs, ", "), r.Value[1]))
	}
	slices.Sort(series)
	return series
}
