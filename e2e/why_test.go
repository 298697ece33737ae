package e2e

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/golang/snappy"
	monitoringv1 "github.com/prometheus-operator/prometheus-operator/pkg/apis/monitoring/v1"
	"sigs.k8s.io/yaml"

	"github.com/divvy-collector/divvy/testkit/kubefake"
)

// A comment names the cause that begins on its line.
const whyConfig = `
discovery.relabel "apps" {
	targets = [TARGETS]
	rule { // target rule
		source_labels = ["job"]; regex = "hidden"; action = "drop" }
	rule { // sibling rule
		source_labels = ["instance"]; regex = "8"; action = "drop" }
}
prometheus.scrape "apps" {
	targets = discovery.relabel.apps.output; scrape_interval = "2s"; scrape_timeout = "2s"; series_limit = 20
	clustering { enabled = true }; forward_to = [prometheus.relabel.trim.receiver]
}
prometheus.scrape "unwired" { targets = [{__address__ = "HOST:24418", job = "unwired"}]; clustering { enabled = true }; forward_to = [] }
prometheus.scrape "offline" {
	targets = [{__address__ = "HOST:24418", job = "offline"}]; scrape_interval = "2s"; scrape_timeout = "2s"
	clustering { enabled = true }; forward_to = [prometheus.remote_write.offline.receiver]
}
prometheus.scrape "copied" {
	targets = [{__address__ = "HOST:24418", job = "copied", instance = "copied"}]; scrape_interval = "2s"; scrape_timeout = "2s"
	clustering { enabled = true }; forward_to = [prometheus.relabel.copied.receiver]
}
prometheus.relabel "copied" {
	forward_to = [prometheus.remote_write.copies.receiver]
	rule { source_labels = ["__name__"]; regex = "loans"; action = "keep" }
	rule { target_label = "__name__"; replacement = "derived" }
	rule { target_label = "__tenant_id__"; replacement = "bank" }
}
prometheus.remote_write "copies" {
	endpoint { url = "http://HOST:24418/samples" }
	endpoint { url = "http://HOST:24418/down" }
	endpoint { url = "http://HOST:24418/none"
		write_relabel_config { source_labels = ["job"]; regex = "copied"; action = "drop" } }
}
prometheus.exporter.apache "web" { scrape_uri = "http://HOST:24418/down" }
prometheus.scrape "web" {
	targets = prometheus.exporter.apache.web.targets; scrape_interval = "2s"; scrape_timeout = "2s"; forward_to = []
}
prometheus.operator.servicemonitors "all" {
	client { api_server = "API" }; clustering { enabled = true }; forward_to = [prometheus.remote_write.out.receiver]
}
prometheus.relabel "trim" {
	forward_to = [prometheus.aggregate.sum.receiver]
	rule { regex = "email"; action = "labeldrop" }
	rule { // drop rule
		source_labels = ["__name__"]; regex = "debug_.*"; action = "drop" }
	rule { // rename rule
		source_labels = ["__name__"]; regex = "old_name"; target_label = "__name__"; replacement = "new_name" }
	rule { source_labels = ["__name__"]; regex = "loans"; target_label = "__tenant_id__"; replacement = "bank" }
	rule { source_labels = ["__name__"]; regex = "twins"; target_label = "instance"; replacement = "" }
	rule { source_labels = ["__name__"]; regex = "codes"; target_label = "code"; replacement = "" }
	rule { source_labels = ["__name__"]; regex = "strays"; target_label = "instance"; replacement = "gone" }
}
prometheus.aggregate "sum" {
	forward_to = [prometheus.remote_write.out.receiver]
	rule { // aggregation rule
		match = "clicks_total"; without = ["instance"] }
}
prometheus.remote_write "out" {
	external_labels = {cluster = "eu"}
	endpoint { url = "http://HOST:24418/samples"
		write_relabel_config { // write rule
			source_labels = ["__name__"]; regex = "cache_.*"; action = "drop" } }
}
prometheus.remote_write "offline" { endpoint { url = "http://HOST:24418/down" } }

local.file_match "app" { path_targets = [
	{__path__ = sys.env("LOGS") + "/*.log", __path_exclude__ = sys.env("LOGS") + "/skip.log", job = "app"},
	{__path__ = sys.env("LOGS") + "/typo/*.log", job = "typo"},
] }
loki.source.file "app" { targets = local.file_match.app.targets; forward_to = [loki.process.app.receiver] }
loki.source.file "audit" {
	targets = [{__path__ = sys.env("LOGS") + "/audit.txt"}, {__path__ = sys.env("LOGS") + "/loop.txt"}]
	forward_to = [loki.write.offline.receiver]
}
loki.process "app" {
	forward_to = [loki.relabel.app.receiver]
	stage.logfmt { mapping = {level = ""} }; stage.labels { values = {level = ""} }
	stage.match { selector = "{job=\"app\"}"
		stage.drop { // drop stage
			expression = "healthz" } }
}
loki.source.file "java" { targets = [{__path__ = sys.env("LOGS") + "/java.txt"}]; forward_to = [loki.process.java.receiver] }
loki.process "java" {
	forward_to = [loki.write.out.receiver]
	stage.cri {}; stage.multiline { firstline = "^[0-9]" }
	stage.regex { expression = "^(?P<at>[^ ]+)" }; stage.timestamp { source = "at"; format = "RFC3339" }
}
loki.relabel "app" {
	forward_to = [loki.write.out.receiver]
	rule { // line rule
		source_labels = ["level"]; regex = "debug"; action = "drop" }
}
loki.write "out" { endpoint { url = "http://HOST:24418/lines"; tenant_id = "shop" } }
loki.write "offline" { endpoint { url = "http://HOST:24418/down" } }
`

// serveWhy is all targets and receivers of whyConfig. It fails the test if a given line arrives.
func serveWhy(t *testing.T, w http.ResponseWriter, r *http.Request, emptiedScrapes *atomic.Int32) {
	compressed, _ := io.ReadAll(r.Body)
	body, _ := snappy.Decode(nil, compressed)

	switch {
	case bytes.Contains(body, []byte("given")):
		t.Error("a given line was delivered")
	case r.URL.Path == "/down":
		http.Error(w, "<html>\r\n<head><title>Maintenance</title></head>", http.StatusServiceUnavailable)
	case bytes.Contains(body, []byte("settled")):
		http.Error(w, "label value too long", http.StatusBadRequest)
	case r.URL.Path == "/empty":
	case r.URL.Path == "/late":
		fmt.Fprintf(w, "batches 1 %d\n", time.Now().Add(-3*time.Hour).UnixMilli())
	case r.URL.Path == "/early":
		fmt.Fprintf(w, "batches 1 %d\nstrays 1\n", time.Now().Add(time.Hour).UnixMilli())
	case r.URL.Path == "/emptied" && emptiedScrapes.Add(1) > 2:
	case r.URL.Path == "/wide":
		for id := range 30 {
			fmt.Fprintf(w, "paths{id=\"%d\"} 1\n", id)
		}
	case r.Method == http.MethodGet:
		fmt.Fprint(w, "orders{email=\"private\"} 1\ndebug_calls{email=\"private\"} 1\nold_name 1\nclicks_total 1\ncache_hits 1\nsettled 1\nunsettled 1\nloans 1\ntwins 1\n")
	}
	if r.URL.Path == "/coded" {
		fmt.Fprint(w, "codes{code=\"200\"} 1\ncodes{code=\"500\"} 1\n")
	}
}

// startWhyFleet starts three nodes, of which only b has logs. It returns their configuration.
func startWhyFleet(t *testing.T) (c *cluster, config, logs string) {
	c = newCluster(t, 3)
	var emptiedScrapes atomic.Int32
	server := c.serve(c.host+":24418", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { serveWhy(t, w, r, &emptiedScrapes) }))
	t.Cleanup(func() { server.Close() })

	api := kubefake.Start(t)
	var monitor monitoringv1.ServiceMonitor
	check(t, yaml.Unmarshal([]byte("{metadata: {namespace: eu, name: checkout}, spec: {endpoints: [{port: web}]}}"), &monitor))
	api.Set("servicemonitors", &monitor)

	var targets string
	for i, job := range []string{"shop", "shop", "shop", "down", "wide", "hidden", "empty", "late", "late", "early", "emptied", "coded"} {
		targets += fmt.Sprintf(`{__address__ = "%s:24418", __metrics_path__ = "/%s", job = %[2]q, __param_n = "%d", instance = "%[3]d"}, `, c.host, job, i)
	}
	config = strings.NewReplacer("; ", "\n", "HOST", c.host, "API", api.Config().Host, "TARGETS", targets).Replace(whyConfig)

	logs = t.TempDir()
	for name, text := range map[string]string{"app.log": "a\n", "skip.log": "a\n", "audit.txt": "a\n", "java.txt": "a\n", "empty.log": ""} {
		check(t, os.WriteFile(filepath.Join(logs, name), []byte(text), 0o644))
	}
	check(t, os.Symlink("loop.txt", logs+"/loop.txt"))

	for name, dir := range map[string]string{"a": t.TempDir(), "b": logs, "c": t.TempDir()} {
		c.node(name).env = append(c.node(name).env, "LOGS="+dir)
		c.node(name).configure(config)
	}
	c.start("a", "b", "c")
	return c, config, logs
}

func TestWhyNamesEachCauseOfMissingData(t *testing.T) {
	t.Parallel()
	c, config, logs := startWhyFleet(t)
	c.wait(15 * time.Second)
	check(t, os.Chtimes(logs+"/app.log", time.Now(), time.Now()))
	check(t, os.Chtimes(logs+"/java.txt", time.Now(), time.Now()))

	at := func(comment string) string {
		before, _, _ := strings.Cut(config, "// "+comment)
		return fmt.Sprintf(`config.alloy:%d\): `, strings.Count(before, "\n")+1)
	}
	f := func(outcome, pattern string, args ...string) {
		t.Helper()
		text, code := c.node("a").runFleet(append([]string{"why"}, args...)...)

		outcomes := regexp.MustCompile(`(?m)^[a-z ]+, on `).FindAllString(text, -1)
		hasOutcome := strings.Join(slices.Compact(outcomes), "") == strings.ReplaceAll(outcome, " and ", ", on ")+", on " && (code == 0) == (outcome == "sent")
		if !hasOutcome || !regexp.MustCompile(pattern).MatchString(text) || strings.Contains(text, "private") {
			t.Errorf("why %q ends with %d; want %s and %s:\n%s", args, code, outcome, pattern, text)
		}
	}

	f("not found", "no current target.*similar: shop", `orders{job="shopp"}`)
	f("not found", "monitor eu/checkout matches nothing", `orders{job="checkout"}`)
	f("dropped", at("target rule")+"rule 1 .* drops the target", `orders{job="hidden"}`)
	f("down", "503", `orders{job="down"}`)
	f("unknown and not exposed", "not known whether its page has these labels", `{service_name="checkout"}`)
	f("not exposed", "similar: orders", `order{job="shop"}`)
	f("not exposed", "not with these labels", `paths{job="wide",id="77"}`)
	f("not exposed", "not on its page", `orders{job="empty"}`)
	f("not exposed", "not on its page", `orders{job="emptied"}`)
	f("unknown", "no target has its job and instance", `strays{instance="gone"}`)
	f("lost", "the scrape drops it, .* in the future", `batches{job="early"}`)
	f("collides and sent", `both write twins{cluster="eu", job="shop"}`, `twins{job="shop"}`)
	f("lost", "samples are lost", `codes{job="coded",code="500"}`)
	f("lost", "series_limit", `paths{job="wide",id="29"}`)
	f("sent", "other samples of the metric are lost", `paths{job="wide",id="0"}`)
	f("dropped", at("drop rule")+"rule 2", `debug_calls{job="shop"}`)
	f("dropped", "forwards to no component", `orders{job="unwired"}`)
	f("renamed", "(?s)"+at("rename rule")+".*new_name{", `old_name{job="shop"}`)
	f("aggregated", at("aggregation rule"), `clicks_total{job="shop",instance="1"}`)
	f("dropped", at("write rule")+"write_relabel_config 1", `cache_hits{job="shop"}`)
	f("rejected", "label value too long", `settled{job="shop"}`)
	f("rejected", "label value too long", `unsettled{job="shop"}`)
	f("waiting", "503 Service Unavailable: Maintenance\n", `loans{job="offline"}`)
	f("sent", `tenant "bank"`, `loans{job="shop"}`)
	f("sent", `(?s)orders{cluster="eu", instance="\d", job="shop"} to .*Examined 3 of 3`, `orders{job="shop",cluster="eu"}`)
	f("sent", "derived or renamed", `new_name{job="shop"}`)
	f("waiting and dropped and sent", `(?s)Maintenance.*write_relabel_config 1.*/samples, tenant "bank"`, "derived")
	f("not exposed", "the exporter has errors: .*503", `apache_accesses_total{job="integrations/apache"}`)
	f("misdated", `3h0m\ds in the past`, `batches{job="late",instance="7"}`)
	f("dropped and misdated", `(?s)instance="8".*`+at("sibling rule")+"rule 2", `batches{job="late"}`)
	f("down", "503", "http://"+c.host+":24418/down?n=3")

	f("not found", "no pattern matches it", logs+"/app.txt")
	f("not found", "has this name(; similar|\n)", "typo/gone.log")
	f("not found", "the pattern matches no file", `{job="typo"}`)
	f("not found", "no such file", logs+"/gone.log")
	f("dropped", "excludes it", logs+"/skip.log")
	f("unreadable", "symbolic links", logs+"/loop.txt")
	f("quiet", "0 lines read", logs+"/empty.log")
	f("dropped", at("drop stage")+"stage 3.1", logs+"/app.log", "--line=GET /healthz")
	f("dropped", at("line rule")+"rule 1", logs+"/app.log", "--line=level=debug given")
	f("dropped", at("line rule")+"rule 1", `{job="app",level="debug"}`, "--line=level=debug given")
	f("waiting", "Maintenance", logs+"/audit.txt", "--line=given")
	f("unknown", "(?s)no line is given.*a tenant that are not known", "app.log")
	f("unknown", "no line is given", `{filename="`+logs+`/app.log"}`)
	f("sent", `level="info"} to .*tenant "shop"`, logs+"/app.log", "--line=level=info given")
	f("unknown", `\(multiline\) joins the line to an earlier one`, logs+"/java.txt", "--line=\tat given")
	f("unknown", `\(cri\) joins the line to later ones`, logs+"/java.txt", "--line=2020-01-01T00:00:00Z stdout P given")
	f("sent", "2020-01-01 08:00:00 UTC, .* in the past", logs+"/java.txt", "--line=2020-01-01T08:00:00Z given")

	a := c.node("a")
	a.checkFleetOutput(2, "why {job", "selector|expected|brace|operator")
	a.checkFleetOutput(1, "status", `1 of 1 target down in job down`, `too long.*for example .*settled`, `cannot read .*loop.txt`)
	a.checkFleetOutput(0, "events", `problem .* down in job down`)
	if _, page := a.get("/why?q=cache_hits"); !strings.Contains(page, "write_relabel_config 1") {
		t.Errorf("the page does not name the rule:\n%s", page)
	}

	c.node("b").signal(syscall.SIGSTOP)
	defer c.node("b").signal(syscall.SIGCONT)
	f("unknown", "unknown, on b\n.*not examined", logs+"/app.log")
}
