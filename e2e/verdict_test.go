package e2e

import (
	"fmt"
	"net/http"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/testkit/testbed"
	"github.com/divvy-collector/divvy/testkit/testenv"
)

const verdictLogsConfig = `
loki.source.file "app" {
	targets    = [{__path__ = sys.env("LOG"), node = sys.env("NODE"), release = "%d"}]
	forward_to = [loki.write.out.receiver]
}
loki.write "out" {
	endpoint { url = "http://%s:24418/logs" }
}
`

// Just after an incident, four nodes are restarted five times each. Two of the rounds roll out a new
// configuration.
func TestTwentyRestartsCauseNoProblem(t *testing.T) {
	testenv.RequireLong(t)
	names := nameNodes(4)
	c := &flowCluster{cluster: newCluster(t, len(names))}
	logs := c.serve(c.host+":24418", http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	t.Cleanup(func() { logs.Close() })

	metrics, err := os.ReadFile(c.node("a").path("config.alloy"))
	if err != nil {
		t.Fatal(err)
	}
	configure := func(name string, release int) {
		c.node(name).configure(string(metrics) + fmt.Sprintf(verdictLogsConfig, release, c.host))
	}
	for _, name := range names {
		d := c.node(name)
		d.env = append(d.env, "LOG="+d.path("app.log"))
		configure(name, 0)
	}
	c.node("a").start()
	c.start(names...)
	causeIncident(c.cluster)

	for restart := range 20 {
		name := names[restart%len(names)]
		observer := c.node(names[(restart+1)%len(names)])
		poll := func() {
			c.appendLines(name, "info\n", 1)
			if verdict := observer.readFleet().Verdict; len(verdict) > 0 {
				t.Errorf("restart %d, of %s: %q", restart+1, name, verdict)
			}
			c.wait(250 * time.Millisecond)
		}

		d := c.node(name)
		d.signal(syscall.SIGTERM)
		c.waitUntil(30*time.Second, "the node stops", func() bool {
			poll()
			code, _ := d.get("/-/ready")
			return code == 0
		})
		d.awaitExit(30 * time.Second)

		configure(name, restart/(2*len(names)))
		d.launch()
		c.waitUntil(30*time.Second, "all nodes take part", func() bool {
			poll()
			return c.hasConverged(names...)
		})
	}
}

// causeIncident makes targets and the receiver fail, and returns when no problem is listed any more.
func causeIncident(c *cluster) {
	setTargets := func(mode testbed.Mode) {
		for n := range clusterTargets / 2 {
			c.fleet.SetMode(n, mode)
		}
	}
	countProblems := func() int {
		c.wait(250 * time.Millisecond)
		return len(c.node("a").readFleet().Problems)
	}

	setTargets(testbed.Mode{Delay: slotInterval})
	c.stopReceiver()
	c.wait(17 * time.Second) // nodes exchange their failing targets
	c.waitUntil(30*time.Second, "each cause is one problem", func() bool { return countProblems() == 2 })

	setTargets(testbed.Mode{})
	c.startReceiver()
	c.waitUntil(time.Minute, "the incident ends", func() bool { return countProblems() == 0 })
}

func TestGateFailsAfterAReloadCutsOffSpansAndProfiles(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, testbed.FleetConfig{Targets: 1})
	d := fx.newDivvy()
	configure := func(traces, profiles string) {
		d.configure(strings.NewReplacer("; ", "\n", "HOST", fx.host, "TRACES", traces, "PROFILES", profiles).Replace(`
			otelcol.receiver.otlp "in" { http { endpoint = "HOST:25001" }; output { traces = [TRACES] } }
			otelcol.exporter.debug "out" { }
			pyroscope.receive_http "in" { http { listen_address = "HOST"; listen_port = 25002 }; forward_to = [PROFILES] }
			pyroscope.write "out" { endpoint { url = "http://HOST:24418" } }`))
	}

	sink := fx.serve(fx.host+":24418", http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer sink.Close()
	configure("otelcol.exporter.debug.out.input", "pyroscope.write.out.receiver")
	d.args = append(d.args, "--stability.level=experimental")
	d.start()

	postJSON(t, "http://"+fx.host+":25001/v1/traces", flowSpans)
	postJSON(t, "http://"+fx.host+":25002/ingest?name=app&format=folded", "main;work 1\n")
	d.checkFleetOutput(0, "status --wait=30s --settle=0s", "^all is well")

	configure("", "")
	if code, body := d.get("/-/reload"); code != http.StatusOK {
		t.Fatal(body)
	}
	d.checkFleetOutput(1, "status --wait=2s --settle=0s",
		`^lost .*otelcol.receiver.otlp.in delivers no spans since the reload`,
		`^lost .*pyroscope.receive_http.in delivers no profiles since the reload`)
}
