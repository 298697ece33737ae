package e2e

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	monitoringv1 "github.com/prometheus-operator/prometheus-operator/pkg/apis/monitoring/v1"
	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/textparse"

	"github.com/divvy-collector/divvy/deploy/mixin"
	"github.com/divvy-collector/divvy/testkit/kubefake"
	"github.com/divvy-collector/divvy/testkit/receivers/loki"
)

// A running cluster exposes every metric, label and matcher value that the alerts, rules and
// dashboards use.
func TestMixinQueriesOnlyExposedMetrics(t *testing.T) {
	t.Parallel()
	c, names := newCluster(t, 3), []string{"a", "b", "c"}
	receiver := c.serve(c.host+":23100", loki.New(loki.Config{}))
	defer receiver.Close()
	defer c.serve(c.host+":24418", http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})).Close()
	for i, name := range names {
		d := c.node(name)
		text, err := os.ReadFile(d.path("config.alloy"))
		if err != nil {
			t.Fatal(err)
		}
		d.configure(string(text) + fmt.Sprintf(`
discovery.http "fleet" {
  url = "http://%s/sd"
}
`, c.targets.Addr()) + fmt.Sprintf(mixinLogs, d.path("config.alloy"), d.path("no.sock"), d.dir, c.host, 23500+i, c.host) +
			fmt.Sprintf(mixinOTLP, c.host, 24318+i))
	}
	addMixinFaults(t, c.node("a"))
	c.start("a")
	c.startAndWarmUp(names...)
	for signal, body := range map[string]string{
		"traces":  `{"resourceSpans": [{"scopeSpans": [{"spans": [{"name": "a"}]}]}]}`,
		"logs":    `{"resourceLogs": [{"scopeLogs": [{"logRecords": [{}]}]}]}`,
		"metrics": `{"resourceMetrics": [{"scopeMetrics": [{"metrics": [{"name": "a", "gauge": {"dataPoints": [{}]}}]}]}]}`,
		"unknown": `{}`, // it is rejected, which creates the metrics of failures
	} {
		postJSON(t, "http://"+c.host+":24318/v1/"+signal, body)
	}
	c.waitUntil(30*time.Second, "all signals of OTLP are delivered", func() bool {
		_, body := c.node("a").get("/metrics")
		return strings.Count(body, "# TYPE otelcol_exporter_sent_") == 3
	})
	c.waitUntil(30*time.Second, "the status has the faults", func() bool {
		_, body := c.node("a").get("/api/v0/fleet/status")
		return strings.Contains(body, "allow_arbitrary_file_access") && strings.Contains(body, "storage-damaged")
	})
	exposed := mixin.Metrics{}
	for _, name := range names {
		var body string
		c.waitUntil(30*time.Second, "lines are delivered", func() bool {
			_, body = c.node(name).get("/metrics")
			return strings.Contains(body, "\nloki_write_entry_propagation_latency_seconds_count")
		})
		if err := collectSeries(exposed, body); err != nil {
			t.Fatalf("metrics of %s: %v", name, err)
		}
	}

	// The chart's scrape of the agents adds this series.
	check(t, collectSeries(exposed, "up{divvy_role=\"agent\"} 1\n"))

	missing, err := mixin.Missing(exposed)
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range missing {
		t.Error(m)
	}
	if len(exposed["cluster_node_peers"]) != 9 {
		t.Errorf("%d series of cluster_node_peers; want 3 states on 3 nodes", len(exposed["cluster_node_peers"]))
	}
}

// addMixinFaults gives a node an invalid monitor and a damaged queue, since only faults have some of the series.
func addMixinFaults(t *testing.T, d *divvy) {
	monitor := &monitoringv1.ServiceMonitor{}
	err := json.Unmarshal([]byte(`{
		"metadata": {"namespace": "shop", "name": "cart"},
		"spec": {"endpoints": [{"port": "http", "bearerTokenFile": "/token"}]}
	}`), monitor)
	if err != nil {
		t.Fatal(err)
	}
	api := kubefake.Start(t)
	api.Set("servicemonitors", monitor)

	text, err := os.ReadFile(d.path("config.alloy"))
	if err != nil {
		t.Fatal(err)
	}
	d.configure(string(text) + fmt.Sprintf(`
prometheus.operator.servicemonitors "all" {
  client { api_server = %q }
  forward_to = []
}
`, api.Config().Host))

	queue := d.storage + "/loki.write.logs/out"
	if err := os.MkdirAll(queue, 0o750); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(queue+"/0000000001.log", []byte("overwritten"), 0o600); err != nil {
		t.Fatal(err)
	}
}

const mixinOTLP = `
otelcol.receiver.otlp "in" {
  http { endpoint = "%s:%d" }
  output {
    traces  = [otelcol.exporter.otlphttp.out.input]
    logs    = [otelcol.exporter.otlphttp.out.input]
    metrics = [otelcol.exporter.otlphttp.out.input]
  }
}

otelcol.exporter.otlphttp "out" {
  client { endpoint = "http://%[1]s:24418" }
}

pyroscope.write "out" {
  endpoint { url = "http://%[1]s:24418" }
}
`

// mixinLogs configures several types of log source, and sends the lines of one file.
const mixinLogs = `
loki.source.file "logs" {
  targets    = [{__path__ = %q, job = "logs"}]
  forward_to = [loki.relabel.logs.receiver]
}

loki.source.docker "logs" {
  host       = "unix://%s"
  targets    = []
  forward_to = [loki.relabel.logs.receiver]
}

loki.source.journal "logs" {
  path       = %q
  forward_to = [loki.relabel.logs.receiver]
}

loki.source.syslog "logs" {
  listener {
    address = "127.0.0.1:0"
  }
  forward_to = [loki.relabel.logs.receiver]
}

loki.source.api "logs" {
  http {
    listen_address = %q
    listen_port    = %d
  }
  forward_to = [loki.relabel.logs.receiver]
}

loki.relabel "logs" {
  forward_to = [loki.process.logs.receiver]
}

loki.process "logs" {
  stage.drop {
    expression = "nothing has this"
  }
  forward_to = [loki.write.logs.receiver]
}

loki.write "logs" {
  endpoint {
    name = "out"
    url  = "http://%s:23100/loki/api/v1/push"
  }
}
`

// collectSeries adds the series of an exposition.
func collectSeries(to mixin.Metrics, text string) error {
	p := textparse.NewPromParser([]byte(text), labels.NewSymbolTable(), false)
	for {
		entry, err := p.Next()
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return err
		}
		if entry != textparse.EntrySeries {
			continue
		}
		var series labels.Labels
		p.Labels(&series)
		name := strings.Clone(series.Get(model.MetricNameLabel))
		to[name] = append(to[name], series)
	}
}
