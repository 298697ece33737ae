package e2e

import (
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/telemetry/status"
	"github.com/divvy-collector/divvy/testkit/testbed"
)

const flowConfig = `
livedebugging { enabled = true }
loki.source.file "app" { targets = [{__path__ = "LOG", job = "app"}]; forward_to = [loki.process.app.receiver] }
loki.process "app" { stage.drop { expression = "debug" }; forward_to = [loki.write.out.receiver] }
loki.write "out" { endpoint { url = "http://HOST:24418/logs"; bearer_token = "very-secret-token" } }

discovery.relabel "app" {
	targets = [{__address__ = "HOST:24418", instance = "one", __param_n = "1"}, {__address__ = "HOST:24418", instance = "two", __param_n = "2"}]
	// TARGET RULES
}
prometheus.scrape "app" {
	targets = discovery.relabel.app.output; scrape_interval = "2s"; scrape_timeout = "2s"; series_limit = 100
	clustering { enabled = true }; forward_to = [prometheus.relabel.app.receiver]
}
prometheus.relabel "app" {
	forward_to = [prometheus.remote_write.out.receiver]
	// SERIES RULES
}
prometheus.remote_write "out" { endpoint { url = "http://HOST:29009/api/v1/write" } }

otelcol.auth.bearer "in" { token = "another-secret-token" }
otelcol.receiver.otlp "in" { http { endpoint = "HOST:PORT0" }; output { traces = [otelcol.processor.filter.app.input] } }
otelcol.receiver.otlp "guarded" { http { endpoint = "HOST:PORT1"; auth = otelcol.auth.bearer.in.handler }; output { traces = [otelcol.processor.filter.app.input] } }
otelcol.processor.filter "app" { traces { span = ["name == \"health\""] }; output { traces = [otelcol.exporter.otlphttp.out.input] } }
otelcol.exporter.otlphttp "out" { client { endpoint = "http://HOST:24418" } }
`

const flowSpans = `{"resourceSpans": [{"resource": {"attributes": [{"key": "service.name", "value": {"stringValue": "cart"}}]},
	"scopeSpans": [{"spans": [{"name": "health"}, {"name": "pay"}]}]}]}`

// A flowCluster is the nodes a and b with flowConfig.
type flowCluster struct {
	*cluster
	users atomic.Int32 // the series of each target
}

func newFlowCluster(t *testing.T) *flowCluster {
	c := &flowCluster{cluster: newCluster(t, 2)}
	c.users.Store(10)
	server := c.serve(c.host+":24418", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		for user := int32(0); r.Method == http.MethodGet && user < c.users.Load(); user++ {
			fmt.Fprintf(w, "logins_total{user=\"%d\"} 1\n", user)
		}
	}))
	t.Cleanup(func() { server.Close() })
	for i, name := range []string{"a", "b"} {
		d := c.node(name)
		d.env = append(d.env, "LOG="+d.path("app.log"), fmt.Sprint("PORT=260", i))
		d.configure(c.formatConfig())
		c.appendLines(name, "info\ninfo\ninfo\ndebug\n", 10)
	}
	c.start("a")
	c.start("a", "b")
	return c
}

// formatConfig returns flowConfig with pairs of old and new texts replaced.
func (c *flowCluster) formatConfig(edits ...string) string {
	return strings.NewReplacer("; ", "\n", "HOST", c.host, `"LOG"`, `sys.env("LOG")`, "PORT", `" + sys.env("PORT") + "`).Replace(strings.NewReplacer(edits...).Replace(flowConfig))
}

func (c *flowCluster) reload(name string, edits ...string) {
	c.t.Helper()
	c.node(name).configure(c.formatConfig(edits...))
	if code, body := c.node(name).get("/-/reload"); code != http.StatusOK {
		c.t.Fatal(body)
	}
}

func (c *flowCluster) appendLines(name, lines string, times int) {
	file, err := os.OpenFile(c.node(name).path("app.log"), os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o644)
	if err == nil {
		defer file.Close()
		_, err = io.WriteString(file, strings.Repeat(lines, times))
	}
	if err != nil {
		c.t.Fatal(err)
	}
}

// awaitOutput runs divvy fleet on a until its output matches all patterns.
func (c *flowCluster) awaitOutput(args string, patterns ...string) {
	c.t.Helper()
	for deadline := time.Now().Add(100 * time.Second); ; c.wait(time.Second) {
		text, _ := c.node("a").runFleet(strings.Fields(args)...)
		i := slices.IndexFunc(patterns, func(p string) bool { return !regexp.MustCompile(p).MatchString(text) })
		if strings.Contains(text, "secret-token") || (i >= 0 && time.Now().After(deadline)) {
			c.t.Fatalf("divvy fleet %s shows a secret, or does not match %q:\n%s", args, patterns[max(i, 0)], text)
		}
		if i < 0 {
			return
		}
	}
}

func postJSON(t *testing.T, url, body string) {
	t.Helper()
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	resp, err := client.Post(url, "application/json", strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	resp.Body.Close()
}

// Faults upstream of the queues are listed before an outage, including faults on another node.
func TestOverviewNamesFaultsBeforeTheQueues(t *testing.T) {
	t.Parallel()
	c := newFlowCluster(t)
	c.awaitOutput("top loki.process.app --json", `"in":80,"out":60,"dropped":20`)
	c.stopReceiver()
	c.users.Store(500)
	c.reload("b", `"debug"`, `"debug|"`, "livedebugging {", `prometheus.exporter.postgres "db" { data_source_names = ["postgresql://u:third-secret-token@HOST:1/db"] }
		prometheus.scrape "db" { targets = prometheus.exporter.postgres.db.targets; forward_to = []; scrape_interval = "10s" }; livedebugging {`)
	c.appendLines("b", "info\n", 50)
	postJSON(t, "http://"+c.host+":26001/v1/traces", flowSpans)
	postJSON(t, "http://"+c.host+":26011/v1/traces", flowSpans)
	c.awaitOutput("status",
		`(?m)^lost .*exceeds series_limit(?s:.*)^delayed .*cannot deliver(?s:.*)^warning .*b: loki.process.app, stage 1`,
		`b: loki.process.app, stage 1 \(drop\), drops 100 % of lines since the reload at .* \(25 % before\)`,
		`a and b: otelcol.receiver.otlp.guarded rejected 2 of 2 requests .* HTTP 401`,
		`exceeds series_limit 100 because of the label user of logins_total`,
		`prometheus.exporter.postgres.db cannot query its server: .*connection refused`)
	c.awaitOutput("status", `stage.drop > expression is "debug\|" on b and "debug" on a`)
	for _, name := range []string{"a", "b"} {
		c.reload(name, "// SERIES RULES", `rule { source_labels = ["__name__"]; regex = "up"; action = "keep" }`)
	}
	c.awaitOutput("status", `prometheus.relabel.app, rule 1 .* drops (9\d|100) % of samples`)
	c.node("b").kill()
	c.awaitOutput("logs", `Node b died .* no node reads its 1 log: .*app.log`)
}

func TestPlanPredictsTheVolume(t *testing.T) {
	t.Parallel()
	c := newFlowCluster(t)
	postJSON(t, "http://"+c.host+":26010/v1/traces", flowSpans)
	c.awaitOutput("volume", `30 series by metric`, `20 .* user \(10\) +66.7 % +0 +0 +logins_total`, `60 +240 B +100.0 % +job="app"`, `1 spans by service(?s:.*)cart`)
	next := c.node("a").path("next.alloy")
	plan := func(edits []string, patterns ...string) {
		t.Helper()
		edits = append([]string{`"LOG"`, fmt.Sprintf("%q", c.node("a").path("app.log"))}, edits...)
		if err := os.WriteFile(next, []byte(c.formatConfig(edits...)), 0o644); err != nil {
			t.Fatal(err)
		}
		c.awaitOutput("plan "+next, patterns...)
	}
	plan(nil, ": 1 change ", `not known here.*: env\("LOG"\)\.`, "0 gained, 0 lost, 0 relabeled", "Series: 0 of 30", "left behind: 0")

	// The queue of a node that has never reached its receiver follows the new URL, as a correction.
	c.waitUntil(membershipTimeout, "all owners of targets have delivered samples", func() bool {
		var f fleet.Status
		c.node("a").decodeFleetOutput(&f, "status")

		hasSent := func(q status.Endpoint) bool { return q.Component == "prometheus.remote_write.out" && q.Sent > 0 }
		delivered := 0
		for _, n := range f.Nodes {
			if slices.ContainsFunc(n.Queues, hasSent) {
				delivered += n.Load.Owned
			}
		}
		return delivered == 2
	})
	c.stopReceiver()
	plan([]string{"29009/api", "29010/api", "very-secret", "fourth-secret"}, `remote_write.out has [1-9]\d* samples .* set name = `, "loki.write.out differs in a secret")
	plan([]string{`scrape "app"`, `scrape "renamed"`}, "0 gained, 0 lost, 2 relabeled", "Series: 0 of 30")
	plan([]string{"// SERIES RULES", `rule { regex = "user"; action = "labeldrop" }`}, "Series: 18 of 30", "the labels of another series")

	alerts := c.node("a").path("alerts.yaml")
	if err := os.WriteFile(alerts, []byte("- {alert: Logins, expr: 'sum by (user) (rate(logins_total[5m]))'}"), 0o644); err != nil {
		t.Fatal(err)
	}
	c.awaitOutput("plan "+next+" --queries "+alerts, `breaks: .*alerts.yaml, alert "Logins": groups by user`)
	c.awaitOutput("volume --queries "+alerts, `logins_total +20 +10 +without instance +2s +safe: 1 query`, `"Logins": reads series that are dropped`)

	plan([]string{"series_limit = 100", "sample_limit = 1"}, "Series: 20 of 30", "sample_limit of prometheus.scrape.app: 20")
	plan([]string{"series_limit = 100", "series_limit = 4"}, "Series: 12 of 30")
	edits := []string{
		"// TARGET RULES", `rule { source_labels = ["instance"]; regex = "two"; action = "drop" }`,
		"// SERIES RULES", `rule { source_labels = ["user"]; regex = "[0-3]"; action = "drop" }`,
	}
	plan(edits, "0 gained, 1 lost", "Series: 19 of 30", `prometheus.relabel.app, rule 1: 4, of logins_total`)
	c.reload("a", edits...)
	c.reload("b", edits...)
	c.awaitOutput("volume", `11 series by metric`, `6 .* user \(6\) +54.5 % +−14 +14 +logins_total`)

	rename := `rule { source_labels = ["__name__"]; target_label = "__name__"; replacement = "shop_$1" }`
	c.reload("a", "// SERIES RULES", rename)
	plan([]string{"// SERIES RULES", `rule { source_labels = ["__name__"]; regex = "logins_total|up"; action = "keep" }; ` + rename},
		"Series: the effect is not known", "rule 1 is not computed, because a later rule changes __name__")
}

func TestPlanPredictsLinesAndSpans(t *testing.T) {
	t.Parallel()
	c := newFlowCluster(t)
	next := c.node("a").path("next.alloy")
	if err := os.WriteFile(next, []byte(c.formatConfig(`"debug"`, `"debug|info"`, "health", `health\" or name == \"pay`)), 0o644); err != nil {
		t.Fatal(err)
	}

	done := make(chan string, 1)
	go func() {
		text, _ := c.node("a").runFleet("plan", next, "--sample-time=3s", "--max-lines-dropped=99%")
		done <- text
	}()
	c.waitUntil(30*time.Second, "the plan ends", func() bool {
		c.appendLines("b", "info\ndebug\n", 1)
		postJSON(t, "http://"+c.host+":26010/v1/traces", flowSpans)
		return len(done) > 0
	})

	want := `(?s)0 gained, 0 lost.*loki.write.out: [1-9]\d* => 0,.*otlphttp.out: [1-9]\d* => 0,.*exceeds --max-lines-dropped`
	if got := <-done; !regexp.MustCompile(want).MatchString(got) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestPlanFailsAThresholdWithoutASample(t *testing.T) {
	t.Parallel()
	c := newFlowCluster(t)
	next := c.node("a").path("next.alloy")
	withLogs := []string{"output { traces = [otelcol.processor", "output { logs = [otelcol.processor.filter.app.input]; traces = [otelcol.processor"}
	c.reload("a", withLogs...)
	c.reload("b", withLogs...)
	if err := os.WriteFile(next, []byte(c.formatConfig(append(withLogs, "health", "pay")...)), 0o644); err != nil {
		t.Fatal(err)
	}

	done := make(chan string, 1)
	go func() {
		text, _ := c.node("a").runFleet("plan", next, "--sample-time=2s", "--max-spans-dropped=100%")
		done <- text
	}()
	c.waitUntil(30*time.Second, "the plan ends", func() bool {
		postJSON(t, "http://"+c.host+":26010/v1/logs", `{"resourceLogs": [{"scopeLogs": [{"logRecords": [{}]}]}]}`)
		return len(done) > 0
	})
	if got := <-done; !strings.Contains(got, "otelcol.receiver.otlp.in sent no spans") {
		t.Errorf("got %q", got)
	}

	c.reload("b", append(withLogs, "livedebugging { enabled = true }", "")...)
	c.awaitOutput("plan "+next+" --sample-time=1s --max-spans-dropped=100%",
		"node b: .*live debugging is off", "--max-spans-dropped cannot be checked")
}

func TestPlanFollowsLinesThroughAModule(t *testing.T) {
	t.Parallel()
	c := newFlowCluster(t)
	useModule := func(level string) []string {
		return []string{"forward_to = [loki.process.app.receiver] }", `forward_to = [clean.a.in] }
			declare "clean" { argument "drop" {}; argument "to" {}; export "in" { value = loki.process.p.receiver }
				loki.process "p" { stage.drop { expression = argument.drop.value }; forward_to = argument.to.value } }
			clean "a" { drop = "` + level + `"; to = [loki.process.app.receiver] }`}
	}
	c.reload("a", useModule("warn")...)
	c.reload("b", useModule("warn")...)

	next := c.node("a").path("next.alloy")
	plan := func(edits []string, want string) {
		t.Helper()
		if err := os.WriteFile(next, []byte(c.formatConfig(edits...)), 0o644); err != nil {
			t.Fatal(err)
		}

		done := make(chan string, 1)
		go func() {
			text, _ := c.node("a").runFleet("plan", next, "--sample-time=2s", "--max-lines-dropped=0")
			done <- text
		}()
		c.waitUntil(30*time.Second, "the plan ends", func() bool {
			c.appendLines("a", "info\nwarn\n", 1)
			return len(done) > 0
		})
		if got := <-done; !regexp.MustCompile(want).MatchString(got) {
			t.Errorf("got %q, want %q", got, want)
		}
	}

	plan(append(useModule("warn"), `"debug"`, `"info"`), `loki.write.out: [1-9]\d* => 0,`)
	plan(useModule("info"), "--max-lines-dropped cannot be checked")
}

func TestTapShowsDroppedItemsOfOtherNodes(t *testing.T) {
	t.Parallel()
	c := newFlowCluster(t)
	f := func(want string, args ...string) {
		t.Helper()
		done := make(chan string, 1)
		go func() {
			text, _ := c.node("a").runFleet(append([]string{"tap", "--dropped", "--limit=1"}, args...)...)
			done <- text
		}()
		c.waitUntil(30*time.Second, "the tap ends", func() bool {
			c.appendLines("b", "info\ndebug \x1b[2J very-secret-token\n", 1)
			postJSON(t, "http://"+c.host+":26010/v1/traces", flowSpans)
			return len(done) > 0
		})
		if got := <-done; !regexp.MustCompile(want).MatchString(got) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	f(`^b .* debug ␛\[2J \(\w+\)\nb +1 stage.drop: dropped`, "loki.process.app", "job=app")
	f(`^b  dropped: span: name="health"`, "otelcol.processor.filter.app", "service.name=cart")
	c.reload("a", "livedebugging { enabled = true }", "")
	f("live debugging is off", "loki.process.app")
}

func TestTryRulesCannotExhaustTheNode(t *testing.T) {
	t.Parallel()
	_, d := startSingleNode(t, testbed.FleetConfig{Targets: 1})
	f := func(template, want string) {
		t.Helper()
		rules := fmt.Sprintf("stage.template {\nsource = \"a\"\ntemplate = %s\n}\nstage.output { source = \"a\" }", template)
		query := url.Values{"rules": {rules}, "input": {"line"}}

		// The client must wait longer than the node's own limit of 30 s.
		if _, page := d.getWithin(processTimeout, "/relabel?"+query.Encode()); !strings.Contains(page, want) {
			t.Errorf("%s: the page lacks %q:\n%s", template, want, page)
		}
	}
	f(`sys.env("HOME")`, "not a plain value")
	f("`{{ $s := .Entry }}{{ range 40 }}{{ $s = print $s $s }}{{ end }}`", "they need more than")
	f("`{{ range 1000000000000 }}{{ end }}`", "they need more than")
	f("`{{ ToUpper .Entry }}`", "{} LINE")
}
