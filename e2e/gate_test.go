package e2e

import (
	"cmp"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	monitoringv1 "github.com/prometheus-operator/prometheus-operator/pkg/apis/monitoring/v1"
	"sigs.k8s.io/yaml"

	"github.com/divvy-collector/divvy/base/backoff"
	"github.com/divvy-collector/divvy/testkit/kubefake"
	"github.com/divvy-collector/divvy/testkit/testenv"
)

const gateConfig = `
logging { level = "info" }

discovery.relabel "shop" {
	targets = [TARGETS]
	// TARGET RULES
}
prometheus.scrape "shop" {
	targets = discovery.relabel.shop.output; scrape_interval = "5s"; scrape_timeout = "4s"
	clustering { enabled = true }; forward_to = [prometheus.relabel.shop.receiver]
}
prometheus.operator.servicemonitors "all" {
	client { api_server = "API" }; clustering { enabled = true }; forward_to = [prometheus.remote_write.out.receiver]
}
prometheus.relabel "shop" {
	forward_to = [prometheus.remote_write.out.receiver]
	rule { source_labels = ["__name__"]; regex = "debug_.*"; action = "drop" }
	// SERIES RULES
}
prometheus.remote_write "out" { endpoint { name = "main"; url = "http://HOST:24418/samples" } }

local.file_match "app" { path_targets = [{__path__ = sys.env("LOGS") + "/app*.log"}] }
loki.source.file "app" { targets = local.file_match.app.targets; forward_to = [loki.process.app.receiver] }
loki.source.file "audit" { targets = [{__path__ = sys.env("LOGS") + "/audit.log"}]; forward_to = [loki.write.out.receiver] }
loki.process "app" { stage.drop { expression = "trace" }; forward_to = [loki.write.out.receiver] }
loki.write "out" { endpoint { name = "main"; url = "http://HOST:24418/lines" } }

otelcol.auth.bearer "in" { token = "right-token" }
otelcol.receiver.otlp "in" {
	http { endpoint = sys.env("OTLP"); auth = otelcol.auth.bearer.in.handler }; output { traces = [otelcol.exporter.otlphttp.out.input] }
}
otelcol.exporter.otlphttp "out" { client { endpoint = "http://HOST:24418" } }
// MORE
`

// A gateChange replaces texts in gateConfig.
type gateChange struct {
	name  string
	want  string // pattern of the new problem; empty: the change is harmless
	edits []string
}

var harmlessChanges = []gateChange{
	{"rename a scrape with down targets", "", []string{`scrape "shop"`, `scrape "store"`}},
	{"log level", "", []string{`"info"`, `"warn"`}},
	{"double the interval", "", []string{`"5s"`, `"10s"`}},
	{"drop some series", "", []string{"// SERIES RULES", `rule { source_labels = ["id"]; regex = "1.*"; action = "drop" }`}},
	{"drop a target", "", []string{"// TARGET RULES", `rule { source_labels = ["instance"]; regex = "5"; action = "drop" }`}},
	{"drop debug lines", "", []string{`"trace"`, `"debug"`}},
	{"add a label", "", []string{`audit.log"`, `audit.log", team = "security"`}},
	{"rename a processor", "", []string{"process.app", "process.new", `process "app"`, `process "new"`}},
	{"add a job", "", []string{"// MORE", `prometheus.scrape "new" { targets = [{__address__ = "HOST:24418"}]
		scrape_interval = "5s"; scrape_timeout = "4s"; clustering { enabled = true }; forward_to = [prometheus.remote_write.out.receiver] }`}},
	{"add a batch", "", []string{"otelcol.exporter.otlphttp.out.input", "otelcol.processor.batch.new.input",
		"// MORE", `otelcol.processor.batch "new" { output { traces = [otelcol.exporter.otlphttp.out.input] } }`}},
}

var harmfulChanges = []gateChange{
	{"a path that matches no file", `lost +loki.source.file.app`, []string{"app*.log", "ap*.txt"}},
	{"keep only up", `prometheus.relabel.shop`, []string{"// SERIES RULES", `rule { source_labels = ["__name__"]; regex = "up"; action = "keep" }`}},
	{"stop dropping series", `prometheus.relabel.shop: its output has risen`, []string{"debug_.*", "debug_"}},
	{"drop half of the targets", `targets have fallen from 20 to 9`, []string{"// TARGET RULES", `rule { source_labels = ["instance"]; regex = "1.*"; action = "drop" }`}},
	{"a third target down", `3 of 20 targets down`, []string{"// TARGET RULES", `rule { source_labels = ["instance"]; regex = "5"; target_label = "__metrics_path__"; replacement = "/down" }`}},
	{"drop all lines of one pipeline", `lost +loki.process.app`, []string{`"trace"`, `"trace|"`}},
	{"cut off one pipeline", `lost +loki.source.file.app`, []string{"[loki.process.app.receiver]", "[]"}},
	{"a wrong receiver", `delayed +prometheus.remote_write.out`, []string{"24418/samples", "24419/samples"}},
	{"reject the good sender", `lost +otelcol.receiver.otlp.in`, []string{"right-token", "other-token"}},
	{"remove a source", `loki.source.file.audit: it was removed`, []string{`loki.source.file "audit" { targets = [{__path__ = sys.env("LOGS") + "/audit.log"}]; forward_to = [loki.write.out.receiver] }`, ""}},
}

// gateNodes run a faultyFleet. The second has replaced the node b.
var gateNodes = []string{"a", "c"}

// A faultyFleet has two targets down, a sender with a wrong token, an invalid monitor and a replaced node.
type faultyFleet struct {
	*cluster
	api *kubefake.Server
}

// startFaultyFleet runs program, or the binary under test if that is empty.
func startFaultyFleet(t *testing.T, program string) *faultyFleet {
	c := &faultyFleet{cluster: newCluster(t, 3), api: kubefake.Start(t)}
	server := c.serve(c.host+":24418", http.HandlerFunc(serveShop))
	t.Cleanup(func() { server.Close() })

	var monitor monitoringv1.ServiceMonitor
	const invalid = "{metadata: {namespace: shop, name: checkout}, spec: {endpoints: [{bearerTokenFile: /token}]}}"
	if err := yaml.Unmarshal([]byte(invalid), &monitor); err != nil {
		t.Fatal(err)
	}
	c.api.Set("servicemonitors", &monitor)

	for i, name := range nameNodes(3) {
		d := c.node(name)
		d.program = program
		otlp := fmt.Sprintf("%s:%d", c.host, 25010+i)
		d.env = append(d.env, "LOGS="+d.dir, "OTLP="+otlp)
		d.configure(c.formatConfig(nil))
		startTraffic(t, d, otlp)
	}

	c.start("a")
	c.start("a", "b")
	c.node("b").kill()
	c.start(gateNodes...)
	return c
}

// serveShop is all targets and receivers of a faultyFleet.
func serveShop(w http.ResponseWriter, r *http.Request) {
	switch {
	case r.Method != http.MethodGet:
	case r.URL.Path == "/down":
		w.WriteHeader(http.StatusServiceUnavailable)
	default:
		for id := range 20 {
			fmt.Fprintf(w, "orders{id=\"%d\"} 1\n", id)
		}
		for id := range 200 {
			fmt.Fprintf(w, "debug_calls{id=\"%d\"} 1\n", id)
		}
	}
}

// startTraffic writes to the logs of a node and sends it spans, until the test ends.
func startTraffic(t *testing.T, d *divvy, otlp string) {
	var logs []*os.File
	for _, name := range []string{"app.log", "audit.log"} {
		file, err := os.Create(d.path(name))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { file.Close() })
		logs = append(logs, file)
	}

	send := func(token string) {
		req, _ := http.NewRequestWithContext(t.Context(), http.MethodPost, "http://"+otlp+"/v1/traces", strings.NewReader(flowSpans))
		req.Header = http.Header{"Authorization": {"Bearer " + token}, "Content-Type": {"application/json"}}
		req.Close = true
		if resp, err := http.DefaultClient.Do(req); err == nil { // the node may be down
			resp.Body.Close()
		}
	}

	var traffic sync.WaitGroup
	t.Cleanup(traffic.Wait)
	traffic.Go(func() {
		for backoff.Sleep(t.Context(), time.Second) {
			send("right-token")
			send("wrong-token")
			for _, file := range logs {
				fmt.Fprint(file, "info\ndebug\n")
			}
		}
	})
}

func (c *faultyFleet) formatConfig(edits []string) string {
	var targets []string
	for i := range 20 {
		path := "/metrics"
		if i == 2 || i == 3 {
			path = "/down"
		}
		targets = append(targets, fmt.Sprintf(`{__address__ = "%s:24418", __metrics_path__ = %q, __param_n = "%d", instance = "%[3]d"}`, c.host, path, i))
	}

	fill := strings.NewReplacer("; ", "\n", "HOST", c.host, "API", c.api.Config().Host, "TARGETS", strings.Join(targets, ", "))
	return fill.Replace(strings.NewReplacer(edits...).Replace(gateConfig))
}

// deploy gives each node the edited configuration.
func (c *faultyFleet) deploy(edits []string, byRestart bool) {
	for _, name := range gateNodes {
		d := c.node(name)
		d.configure(c.formatConfig(edits))

		if byRestart {
			d.stop()
			d.start()
		} else if code, body := d.get("/-/reload"); code != http.StatusOK {
			c.t.Fatal(body)
		}
	}
}

// saveBaseline waits until the fleet reports its faults and its rates, and returns the flags of the gate.
func (c *faultyFleet) saveBaseline() string {
	a := c.node("a")
	c.wait(25 * time.Second)
	a.checkFleetOutput(1, "status", `2 of 20 targets down`, `otlp.in rejected .*401`, `^note: .*checkout`, `node b died`)

	status := exec.Command(cmp.Or(a.program, *binary), "fleet", "status", "--json")
	status.Env = append(status.Environ(), "DIVVY_ADDR="+a.addr)
	text, _ := status.Output() // it exits with 1, as above
	if err := os.WriteFile(a.path("before.json"), text, 0o644); err != nil {
		c.t.Fatal(err)
	}
	return " --baseline=" + a.path("before.json") + " --expect-config=" + a.path("config.alloy")
}

// checkChange deploys a change, and fails the test unless the gate judges it correctly.
func (c *faultyFleet) checkChange(change gateChange, byRestart bool, flags string) {
	c.t.Log(change.name)
	c.deploy(change.edits, byRestart)
	if change.want == "" {
		c.node("a").checkFleetOutput(0, "status --wait=90s"+flags, `^passed`, `as in the baseline`)
		return
	}

	// The gate must name the harm, and not just be short of time.
	text := c.node("a").checkFleetOutput(1, "status --wait=35s"+flags, `new or worse`)
	failing, _, _ := strings.Cut(text, "as in the baseline")
	if !regexp.MustCompile(change.want).MatchString(failing) {
		c.t.Errorf("%s: no new problem matches %s:\n%s", change.name, change.want, text)
	}
}

// Each harmless change also reverts the harmful one before it, and must pass with the first baseline.
func TestGateJudgesChangesInAFaultyFleet(t *testing.T) {
	t.Parallel()
	for _, method := range testenv.Pick([]string{"restart"}, []string{"restart", "reload"}) {
		t.Run(method, func(t *testing.T) {
			t.Parallel()
			c := startFaultyFleet(t, "")
			flags := c.saveBaseline()

			for i := range testenv.Pick(1, len(harmfulChanges)) {
				c.checkChange(harmfulChanges[i], method == "restart", flags)
				c.checkChange(harmlessChanges[i], method == "restart", flags)
			}
		})
	}
}

// The faults in a release's baseline stay known after an upgrade, and its rates still reveal a loss.
func TestReleasedBaselineJudgesAnUpgrade(t *testing.T) {
	forEachRelease(t, release050, func(t *testing.T, old release) {
		c := startFaultyFleet(t, old.program)
		flags := c.saveBaseline()

		for _, name := range gateNodes {
			c.node(name).program = ""
		}
		c.checkChange(gateChange{name: "upgrade"}, true, flags)
		c.checkChange(harmfulChanges[0], false, flags)
	})
}
