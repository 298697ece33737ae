package convert_test

import (
	"fmt"
	"log/slog"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/grafana/alloy/syntax/parser"
	"github.com/grafana/alloy/syntax/vm"
	"github.com/prometheus/prometheus/config"

	"github.com/divvy-collector/divvy/components"
	"github.com/divvy-collector/divvy/pipeline"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/pipeline/convert"
)

const (
	promtailHead   = "clients: [{url: http://l/}]\nscrape_configs:\n- job_name: a\n  "
	prometheusHead = "remote_write: [{url: http://r/}]\nscrape_configs:\n- job_name: a\n  "
)

// convertValid converts text, checks that the result is valid, and returns it with its notes.
func convertValid(t *testing.T, text string) string {
	t.Helper()
	from := convert.Prometheus
	if convert.Format([]byte(text)) == "promtail" {
		from = convert.Promtail
	}
	r, err := from(convert.Source{Text: []byte(text)}, components.All())
	if err == nil && r.ArgumentErrors == nil {
		_, err = pipeline.Check(pipeline.Config{Kinds: components.All(), Level: component.Experimental}, map[string][]byte{"x.alloy": r.Text})
	}
	if err != nil || r.ArgumentErrors != nil {
		t.Errorf("%s\n%v %v\n%s", text, err, r.ArgumentErrors, r.Text)
	}
	return fmt.Sprintf("%s%v", r.Text, r.Notes)
}

// checkParts checks that the result contains each part, ignoring layout. A leading ! negates.
func checkParts(t *testing.T, text string, parts ...string) {
	t.Helper()
	got := strings.Join(strings.Fields(convertValid(t, text)), " ")
	for _, part := range parts {
		if part, absent := strings.CutPrefix(part, "!"); strings.Contains(got, part) == absent {
			t.Errorf("%s\ncontains %s: %v\n%s", text, part, absent, got)
		}
	}
}

// evaluateAttribute returns the value of the first attribute with this name in the result.
func evaluateAttribute[T any](t *testing.T, text, name string) (value T) {
	t.Helper()
	got := convertValid(t, text)
	m := regexp.MustCompile(`(?m)^\s*` + name + ` += (.*?),?$`).FindStringSubmatch(got)
	if m == nil {
		t.Fatalf("no %s in\n%s", name, got)
	}
	expr, err := parser.ParseExpression(m[1])
	if err == nil {
		err = vm.New(expr).Evaluate(vm.NewScope(nil), &value)
	}
	if err != nil {
		t.Fatalf("%s: %v", m[1], err)
	}
	return value
}

func TestPromtailVariablesAreExpanded(t *testing.T) {
	t.Setenv("SET", "aB.c")
	t.Setenv("EMPTY", "")
	f := func(in, want string) {
		t.Helper()
		if got := evaluateAttribute[string](t, "clients: [{url: http://l/, tenant_id: '"+in+"'}]", "tenant_id"); got != want {
			t.Errorf("%s is %q, want %q", in, got, want)
		}
	}
	f("x${SET}y${EMPTY}", "xaB.cy")
	f("${EMPTY:-d} ${EMPTY:=d} ${EMPTY=d} ${EMPTY:d} ${SET:-d} ${EMPTY:-}", "d d d d aB.c ")
	f("${EMPTY:-${SET}-é}", "aB.c-é")
	f("${SET^^} ${SET,,} ${SET#a} ${SET%%.c} ${SET//./_}", "AB.C ab.c B.c aB aB_c")
	f("$SET $$ $${SET} ${SET", "$SET $ ${SET} ${SET")
	f(`${SET}\\d`, `aB.c\d`)
	f(`a$$b\\d`, `a$$b\\d`) // no variable, so no expansion

	checkParts(t, "clients: [{url: http://l/, tenant_id: '${SET:1:2}${#SET}', external_labels: {'${SET}': a}}]",
		"${SET:1:2} is not expanded", "${#SET} is not expanded", "${SET} is not expanded: a name")
}

func TestPromtailVariablesWorkInAllTypes(t *testing.T) {
	t.Setenv("N", "7")
	t.Setenv("ON", "true")
	const text = "clients: [{url: http://l/, batchwait: '${N}s', batchsize: '${N}', drop_rate_limited_batches: '${ON}', backoff_config: {max_retries: '${N}'}}]"
	got := fmt.Sprintln(evaluateAttribute[string](t, text, "batch_wait"), evaluateAttribute[string](t, text, "batch_size"),
		evaluateAttribute[int](t, text, "max_backoff_retries"), evaluateAttribute[bool](t, text, "retry_on_http_429"))
	if want := "7s 7B 7 false\n"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestPromtailHostSelectsTargets(t *testing.T) {
	t.Setenv("HOSTNAME", "db.example")
	text := promtailHead + "static_configs: [{labels: {__path__: /a, __host__: b}}]"
	keep := regexp.MustCompile("^(?:" + evaluateAttribute[string](t, text, "regex") + ")$")
	for host, want := range map[string]bool{"": true, "db.example": true, "db-example": false, "db": false} {
		if keep.MatchString(host) != want {
			t.Errorf("host %q: want kept = %v", host, want)
		}
	}
	checkParts(t, text, `source_labels = ["__host__"]`, `action = "keep"`, "path_targets = discovery.relabel.a.output")
	checkParts(t, promtailHead+"file_sd_configs: [{files: [/a.json]}]", `source_labels = ["__host__"]`)
}

func TestPromtailFieldsKeepTheirMeaning(t *testing.T) {
	f := func(job string, parts ...string) { t.Helper(); checkParts(t, promtailHead+job, parts...) }
	for _, targets := range []string{"[]", "", "~", "[~]"} {
		f("static_configs:\n  - labels: {__path__: /a, b: null}\n    targets: "+targets, `{"__address__" = "localhost", "__path__" = "/a", "b" = ""}`)
	}
	const files = "static_configs: [{labels: {__path__: /a}}]\n  "
	f(files+"relabel_configs: [{regex: '(?P<app>.*)', target_label: '${app}', replacement: '${app}${1}'}]", `target_label = "${app}" replacement = "${app}${1}"`, "!line ")
	f(files+"relabel_configs: [{regex: '(?P<app>.*)', target_label: a, replacement: '${app}${B}'}]", `"${app}" + sys.env("B")`, "refers to a capture group")
	f(files+"relabel_configs: [{target_label: a, replacement: '$${1}'}]", `replacement = "${1}"`)
	f(files+"relabel_configs: [{target_label: a, action: Replace, replacement: }]", `replacement = ""`)
	f(files+"journal:\n  syslog:\n  gelf:\n  loki_push_api:\n  relabel_configs:", "!journal", "!syslog", "!gelf", "!source.api")
	f(files+"decompression: {enabled: false}", "!decompression")
	f(files+"decompression: {enabled: true, format: gz}", `format = "gz"`)
	f("gelf: {labels: {a: '${B}'}}", `replacement = string.replace(sys.env("B"), "$", "$$")`)
	f("docker_sd_configs: [{host: 'https://d:2376', tls_config: {server_name: d}}]\n  relabel_configs: [{target_label: a}]",
		"relabel_rules = loki.relabel.a.rules", `http_client_config { tls_config { server_name = "d"`)
	f("loki_push_api: {server: {http_listen_conn_limit: 3, http_tls_config: {cert_file: /c, key_file: /k}}}", "conn_limit = 3", `tls { cert_file = "/c"`, "port 8080")

	stage := func(stage string, parts ...string) { t.Helper(); f(files+"pipeline_stages: ["+stage+"]", parts...) }
	stage("~, {docker: }", "stage.docker")
	stage("{drop: {longer_than: 8kb, separator: }}", `"8192B"`, "!separator")
	stage("{drop: {longer_than: 100}}", `"100B"`)
	stage("{cri: {max_partial_line_size: 1MB}}", "= 1048576")
	stage("{pack: {ingest_timestamp: false}}", "labels = []")
	stage("{json: {expressions: {a: ~}, source: }}", `{"a" = ""}`, "!source =")
	stage("{timestamp: {source: t, format: Unix}}", `action_on_duplicate_timestamp = "keep"`)
	stage("{metrics: {m: {type: Counter, prefix: '', config: {action: Inc}}}}", `"promtail_custom_"`, `action = "inc"`)

	checkParts(t, "client:\nclients: [{url: http://l/, drop_rate_limited_batches: yes, batchsize: , tls_config: {max_version: TLS12}}]",
		"!default_2", "retry_on_http_429 = false", "batchsize has no value", "max_version has no counterpart")
	checkParts(t, "positions: {filename: , sync_period: 1s}\ntarget_config: {stdin: true, sync_period: }\n"+promtailHead+files,
		`"/var/log/positions.yaml"`, "positions > sync_period is left out", "stdin is left out", "!sync_period =")
}

func TestPrometheusFieldsKeepTheirMeaning(t *testing.T) {
	f := func(job string, parts ...string) { t.Helper(); checkParts(t, prometheusHead+job, parts...) }
	f("", "!retry_on_http_429", "!send_native_histograms") // the defaults of divvy lose no samples
	f("static_configs: [{targets: [x], labels: {a: null, __address__: y}}]", `{"__address__" = "x", "a" = ""}`)
	f("params: {a: }", `{"a" = []}`)
	f("metrics_path:", "metrics_path has no value")
	f("tls_config: {max_version: TLS12}", "max_version has no counterpart")
	f("relabel_configs: [{action: labelmap, regex: '__(scheme)__'}]", `target_label = "__scheme__" replacement = "http"`, `!"job"`)
	f("relabel_configs: [{action: keepequal, source_labels: [a], target_label: job}]", `target_label = "job" replacement = "a"`)
	checkParts(t, "global: {metric_name_escaping_scheme: dots}\n"+prometheusHead+"metric_name_validation_scheme: legacy", "!dots")
	checkParts(t, "remote_write: [{url: http://r/, queue_config: {retry_on_http_429: true}}]", "retry_on_http_429 = true")
}

// Prometheus' own loader provides the expected values.
func TestValuesMatchPrometheusLoader(t *testing.T) {
	t.Setenv("A", "x")
	t.Setenv("A.B", "y")
	load := func(text string) *config.Config {
		t.Helper()
		c, err := config.Load(text, slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatalf("%s: %v", text, err)
		}
		return c
	}
	for _, value := range []string{"$A-${A}", "$$A", "${A.B}", "$1a", "a$", "${}b", "${A", "$ a", "$-", "${A:-d}e"} {
		text := "global: {external_labels: {l: '" + value + "'}}\n" + prometheusHead
		if got, want := evaluateAttribute[string](t, text, `"l"`), load(text).GlobalConfig.ExternalLabels.Get("l"); got != want {
			t.Errorf("%s is %q, want %q", value, got, want)
		}
	}
	for _, global := range []string{"", "{scrape_interval: 5s}", "{scrape_interval: 0s, scrape_timeout: ~}", "{scrape_timeout: 20s}"} {
		for _, job := range []string{"", "scrape_interval: 2m", "scrape_interval: 1s500ms", "scrape_interval: null", "scrape_interval: 0s", "scrape_timeout: 0", "scrape_timeout:"} {
			text := "global: " + global + "\n" + prometheusHead + job
			want := load(text).ScrapeConfigs[0]
			interval, timeout := evaluateAttribute[time.Duration](t, text, "scrape_interval"), evaluateAttribute[time.Duration](t, text, "scrape_timeout")
			if interval != time.Duration(want.ScrapeInterval) || timeout != time.Duration(want.ScrapeTimeout) {
				t.Errorf("%s\ngot %v and %v, want %v and %v", text, interval, timeout, want.ScrapeInterval, want.ScrapeTimeout)
			}
		}
	}
	text := "global: {sample_limit: 5, label_limit: 6}\n" + prometheusHead + "sample_limit: 0\n  label_limit:\n  honor_timestamps:\n  follow_redirects:\n  enable_compression: # true\n" +
		"  relabel_configs: [{target_label: a, regex: , replacement: , separator: }]"
	job := load(text).ScrapeConfigs[0]
	rule := job.RelabelConfigs[0]
	for name, want := range map[string]any{
		"sample_limit": job.SampleLimit, "label_limit": job.LabelLimit, "honor_timestamps": job.HonorTimestamps,
		"follow_redirects": job.HTTPClientConfig.FollowRedirects, "enable_compression": job.EnableCompression,
		"regex": strconv.Quote(rule.Regex.String()), "replacement": strconv.Quote(rule.Replacement), "separator": strconv.Quote(rule.Separator),
	} {
		checkParts(t, text, fmt.Sprintf("%s = %v", name, want))
	}
}
