package e2e

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/testkit/receivers"
	"github.com/divvy-collector/divvy/testkit/testbed"
)

// Each node changes its build while the receiver is down, so queues and handovers cross the builds.
func TestChangingBetweenSlimAndStandardCostsNoSlot(t *testing.T) {
	slim := buildProgram(t, slimProgram)
	t.Parallel()
	c := newCluster(t, 2)
	c.node("a").program = slim
	c.node("a").start()
	from := c.startAndWarmUp("a", "b")

	c.stopReceiver()
	for name, program := range map[string]string{"a": "", "b": slim} {
		c.node(name).stop()
		c.node(name).program = program
		c.node(name).start()
		c.waitUntil(leadTime, "both nodes take part", func() bool { return c.hasConverged("a", "b") })
	}
	c.startReceiver()
	c.awaitDelivery(time.Minute)

	c.wait(2 * slotInterval)
	c.checkExactlyOnce(from)
}

func TestSlimRunsThePackagedConfigurations(t *testing.T) {
	slim := buildProgram(t, slimProgram)
	t.Parallel()

	info, err := os.Stat(slim)
	check(t, err)
	if info.Size() > 70e6 {
		t.Errorf("divvy-slim has %d bytes; the limit is 70 MB", info.Size())
	}

	d := newFixture(t, testbed.FleetConfig{Targets: 1}).newDivvy()
	d.program = slim
	for _, name := range []string{"config.alloy", "image.alloy"} {
		text, err := os.ReadFile("../packaging/linux/" + name)
		check(t, err)

		d.configure(string(text))
		d.start()
		d.stop()
	}
}

const addedConfig = `
otelcol.receiver.otlp "in" {
  http { endpoint = "%[1]s:%[2]d" }
  output { logs = [otelcol.exporter.upstream_http.out.input] }
}
otelcol.exporter.upstream_http "out" {
  encoding = "json"
  client {
    endpoint    = "http://%[1]s:24400"
    compression = "none"
  }
}

prometheus.exporter.spool "mail" { directory = "/" }
prometheus.scrape "mail" {
  targets         = prometheus.exporter.spool.mail.targets
  forward_to      = [prometheus.remote_write.out.receiver]
  scrape_interval = "1s"
  scrape_timeout  = "1s"
  clustering { enabled = true }
}
prometheus.remote_write "out" {
  endpoint { url = "http://%[1]s:29010/api/v1/write" }
}
`

// A record survives an outage and a kill, and then moves to a peer. Meanwhile the nodes share the exporter.
func TestAddedComponentsGetTheQueueAndTheCluster(t *testing.T) {
	custom := buildProgram(t, customProgram)
	t.Parallel()
	c := newCluster(t, 2)
	for i, name := range []string{"a", "b"} {
		c.node(name).program = custom
		c.node(name).env = []string{"HOSTNAME=" + name}
		c.node(name).configure(fmt.Sprintf(addedConfig, c.host, 24318+i))
	}
	metrics := receivers.New(receivers.Config{})
	defer c.serve(c.host+":29010", metrics).Close()

	a := c.node("a")
	a.start()
	c.start("a", "b")

	if targets, _ := a.runFleet("targets"); strings.Count(targets, "prometheus.exporter.spool.mail/metrics") != 1 {
		t.Errorf("the exporter is not one shared target:\n%s", targets)
	}

	const request = `{"resourceLogs": [{"scopeLogs": [{"logRecords": [{"body": {"stringValue": "paid"}}]}]}]}`
	response, err := http.Post("http://"+c.host+":24318/v1/logs", "application/json", strings.NewReader(request))
	check(t, err)
	response.Body.Close()

	a.kill()
	a.start()
	c.waitUntil(leadTime, "both nodes take part", func() bool { return c.hasConverged("a", "b") })
	a.stop()

	var arrived atomic.Int64
	defer c.serve(c.host+":24400", http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		arrived.Add(int64(strings.Count(string(body), "paid")))
	})).Close()
	c.waitUntil(40*time.Second, "the record arrives", func() bool { return arrived.Load() > 0 })

	c.node("b").stop()
	if arrived.Load() != 1 {
		t.Errorf("the record has arrived %d times", arrived.Load())
	}

	const series = `{__name__="spool_files", instance="prometheus.exporter.spool.mail", job="integrations/spool"}`
	if !slices.Contains(metrics.Series(), series) {
		t.Errorf("%s is not among %q", series, metrics.Series())
	}
}
