package convert_test

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/divvy-collector/divvy/components"
	"github.com/divvy-collector/divvy/pipeline"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/pipeline/convert"
)

// sharedKinds avoids deriving the types of the arguments for each conversion.
var sharedKinds = sync.OnceValue(components.All)

// describeCollector returns the valid result and its notes on one line, or else the errors.
func describeCollector(t *testing.T, from convert.Source) string {
	t.Helper()
	kinds := sharedKinds()
	r, err := convert.Collector(from, kinds)
	if err != nil {
		t.Fatal(err)
	}

	errs := r.ArgumentErrors
	if errs == nil {
		_, err := pipeline.Check(pipeline.Config{Kinds: kinds, Level: component.Experimental}, map[string][]byte{"": r.Text})
		errors.As(err, &errs)
	}
	if errs != nil {
		return "error " + formatErrors(errs)
	}
	return strings.Join(strings.Fields(fmt.Sprintf("%s%v", r.Text, r.Notes)), " ")
}

// checkCollector checks that the description of a result has each part. A leading ! negates, and
// errors are expected only if the first part is "error".
func checkCollector(t *testing.T, from convert.Source, parts ...string) {
	t.Helper()
	got := describeCollector(t, from)
	if strings.HasPrefix(got, "error") != (parts[0] == "error") {
		t.Errorf("%s\n%s", from.Text, got)
		return
	}

	for _, part := range parts {
		if part, absent := strings.CutPrefix(part, "!"); strings.Contains(got, part) == absent {
			t.Errorf("%s\ncontains %s: %v\n%s", from.Text, part, absent, got)
		}
	}
}

// newExporterSource returns a configuration with one exporter, and the extensions in a flow mapping.
func newExporterSource(typ, settings, extensions string) convert.Source {
	signal := "metrics"
	if typ == "loki" {
		signal = "logs"
	}

	name, _, _ := strings.Cut(extensions, ":")
	if name != "" {
		settings += ", auth: {authenticator: " + name + "}"
	}
	return convert.Source{Text: fmt.Appendf(nil, `exporters: {%s: {%s}}
extensions: {%s}
receivers: {otlp: {protocols: {http: }}}
service: {extensions: [%s], pipelines: {%s: {receivers: [otlp], exporters: [%[1]s]}}}`, typ, settings, extensions, name, signal)}
}

func TestRemoteWriteKeepsTheCollectorsSeries(t *testing.T) {
	t.Setenv("OFF", "true")
	f := func(settings string, parts ...string) {
		t.Helper()
		checkCollector(t, newExporterSource("prometheus_remote_write", "endpoint: 'http://a', "+settings, ""), parts...)
	}
	f("", "include_scope_labels = true", `regex = "otel_scope_schema_url"`, "!send_native_histograms",
		`remote_timeout = "5s"`, "proxy_from_environment = true", "!honor_metadata")
	f("disable_scope_info: true", "include_scope_labels = false", `regex = "otel_scope_.+"`)
	f("disable_scope_info: '${env:OFF}'", `include_scope_labels = !encoding.from_yaml(sys.env("OFF"))`)
	f("namespace: shop, send_metadata: true, target_info: {enabled: false}", `namespace = "shop"`, "honor_metadata = true", "include_target_info = false")
	f("translation_strategy: UnderscoreEscapingWithoutSuffixes, add_metric_suffixes: true", "add_metric_suffixes = false")
	f("protobuf_message: io.prometheus.write.v2.Request", `protobuf_message = "io.prometheus.write.v2.Request"`, "honor_metadata = true")
	f("external_labels: {k8s.cluster: a, _b: 1}", `{"k8s_cluster" = "a", "key_b" = "1"}`)
	f("proxy_url: 'http://p', headers: [{name: A, value: b}]", `proxy_url = "http://p"`, "!proxy_from_environment", `headers = {"A" = "b"}`)
	f("tls: {min_version: 1.3, server_name_override: s}", `server_name = "s"`, `min_version = "TLS13"`)
	f("tls: {insecure: true, insecure_skip_verify: true}", "!tls_config")
	f("wal: {directory: /w}, max_batch_size_bytes: 1, cookies: {enabled: false}", "wal is left out", "max_batch_size_bytes is left out")

	f("resource_constant_labels: {included: ['*']}", "resource_to_telemetry_conversion = true")
	f("timeout: 7s, http: {endpoint: 'http://b', headers: {A: b}}", `url = "http://b"`, `remote_timeout = "7s"`, `"A" = "b"`)
	f("resource_constant_labels: {}", "!resource_to_telemetry_conversion")

	f("resource_constant_labels: {included: [k8s.*]}", "error", "all resource attributes or none")
	f("translation_strategy: NoTranslation", "error", "does not support the translation_strategy")
	f("tls: {max_version: 1.2}", "error", "does not support max_version")
	f("namespase: a", "error", `did you mean "namespace"`)
	f("wal: {directroy: a}", "error", `did you mean "directory"`)
	f("colour: red", "error", `unknown setting "colour" in exporter.prometheusremotewrite`)
}

func TestOlderAndNewerSpellingsGiveTheSameArguments(t *testing.T) {
	f := func(typ, older, newer, want string) {
		t.Helper()
		checkCollector(t, newExporterSource(typ, older, ""), want, "!is left out")
		checkCollector(t, newExporterSource(typ, newer, ""), want, "!is left out")
	}

	const client, server = "endpoint: 'http://a', ", "endpoint: 'localhost:1', "
	f("otlphttp", client+"max_idle_conns: 3", client+"keepalive: {max_idle_conns: 3}", "max_idle_conns = 3")
	f("otlphttp", client+"disable_keep_alives: true", client+"keepalive: {enabled: false}", "disable_keep_alives = true")
	f("prometheus", server+"idle_timeout: 7s", server+"keepalive: {idle_timeout: 7s}", `idle_timeout = "7s"`)
	f("prometheus", server+"keep_alives_enabled: false", server+"keepalive: {enabled: false}", "keep_alives_enabled = false")

	checkCollector(t, newExporterSource("kafka", "auth: {plain_text: {username: u, password: p}, tls: {insecure: true}}", ""),
		`authentication { plaintext { username = "u" password = "p" } tls { insecure = true } }`)
}

func TestExtensionsBecomeCredentialsOfEndpoints(t *testing.T) {
	f := func(typ, extension string, parts ...string) {
		t.Helper()
		const settings = "endpoint: 'https://aps-workspaces.eu-west-1.amazonaws.com/w', headers: {authorization: old, A: a}"
		checkCollector(t, newExporterSource(typ, settings, extension), append(parts, "!otelcol.auth", "!is left out")...)
	}
	for _, typ := range []string{"prometheusremotewrite", "loki"} {
		f(typ, "basicauth: {client_auth: {username: u, password: p}}", `basic_auth { username = "u" password = "p" }`, `headers = {"A" = "a"}`)
		f(typ, "bearertokenauth: {tokens: [t, u], scheme: Key}", `authorization { type = "Key" credentials = "t" }`)
		f(typ, "bearertokenauth: {token: t, header: X-Key, scheme: ''}", `"X-Key" = "t"`, `"old"`)
		f(typ, "oauth2client: {client_id: i, client_secret: s, token_url: 'http://t', endpoint_params: {audience: [x]}}",
			`oauth2 { client_id = "i" client_secret = "s" token_url = "http://t" endpoint_params = {"audience" = "x"}`)
		f(typ, "headers_setter: {headers: [{key: a, value: x, action: insert}, {key: B, value: b}, {key: C, value: c, action: update}, {key: Authorization, action: delete}]}",
			`headers = {"a" = "a", "B" = "b"}`)
		f(typ, "headers_setter: {headers: [{key: A, from_context: a}]}", "error", "does not support from_context")
		f(typ, "basicauth: {htpasswd: {inline: 'a:b'}}", "error", "needs client_auth")
	}
	f("prometheusremotewrite", "sigv4auth: {assume_role: {arn: r}}", `sigv4 { region = "eu-west-1" role_arn = "r" }`)
	f("loki", "sigv4auth: {}", "error", "cannot use the extension sigv4auth")
}

func TestExtensionServesEndpointAndComponent(t *testing.T) {
	checkCollector(t, convert.Source{Text: []byte(`
extensions: {bearertokenauth: {token: t}}
receivers: {otlp: {protocols: {http: }}}
exporters:
  prometheusremotewrite: {endpoint: 'http://a', auth: {authenticator: bearertokenauth}}
  otlphttp: {endpoint: 'http://b', auth: {authenticator: bearertokenauth}}
service: {extensions: [bearertokenauth], pipelines: {metrics: {receivers: [otlp], exporters: [prometheusremotewrite, otlphttp]}}}`)},
		`credentials = "t"`, `otelcol.auth.bearer "default" { token = "t" }`)
}

func TestLokiExporterKeepsLabelsAndTenant(t *testing.T) {
	f := func(settings string, parts ...string) {
		t.Helper()
		checkCollector(t, newExporterSource("loki", settings, ""), parts...)
	}
	f("endpoint: 'http://a'", "honor_tenant_hint = true", "legacy_label_names = true", `url = "http://a" remote_timeout = "30s"`)
	f("endpoint: 'http://a', headers: {x-scope-orgid: shop}", `tenant_id = "shop"`, "!honor_tenant_hint", "!headers")
	f("endpoint: 'http://a', default_labels_enabled: {job: false}", `default_labels_enabled = {"job" = false}`)
	f("endpoint: 'http://a', labels: {attributes: {a: b}}", "error", "use the hint attributes")
	f("timeout: 1s", "error", "needs an endpoint")
}

// newScrapeSource returns a configuration with the receiver prometheus.
func newScrapeSource(settings string) convert.Source {
	return convert.Source{Name: "conf/c.yml", Dir: "/home", Text: []byte("receivers: {prometheus: {" + settings + `}}
exporters: {debug: }
service: {pipelines: {metrics: {receivers: [prometheus], exporters: [debug]}}}`)}
}

func TestScrapesKeepTheCollectorsSettings(t *testing.T) {
	f := func(receiver, config, job string, parts ...string) {
		t.Helper()
		checkCollector(t, newScrapeSource("config: {scrape_configs: [{job_name: a, "+job+"}], "+config+"}, "+receiver), parts...)
	}
	f("trim_metric_suffixes: false", "", "bearer_token_file: token", "honor_metadata = true", "!fallback", `bearer_token_file = "token"`)
	f("report_extra_scrape_metrics: true", "global: {evaluation_interval: 1m}", "", "extra_metrics = true", "evaluation_interval is left out")
	f("", "", "keep_dropped_targets: 1", "keep_dropped_targets is left out")
	f("", "global: {external_labels: {site: $$1}}", "", `rule { target_label = "site" replacement = "$$1" }`,
		"forward_to = [prometheus.relabel.default_external_labels.receiver]")

	f("trim_metric_suffixes: true", "", "", "error", "does not support trim_metric_suffixes")
	f("target_allocator: {endpoint: 'http://t'}", "", "", "error", "--cluster.enabled")
	f("", "remote_write: [{url: u}]", "", "error", "does not support remote_write")
	f("", "", "vultr_sd_configs: [{}]", "error", `"vultr_sd_configs" is unknown or not supported`)
	f("", "", "tls_config: {max_version: TLS12}", "error", `"max_version" is unknown or not supported`)
	f("", "", "static_configs: [{lables: {a: b}}]", "error", `did you mean "labels"`)
}

func TestJobsOfOneNodeAreNotClustered(t *testing.T) {
	t.Setenv("MY_POD_IP", "10.0.0.1")
	f := func(job, part string) {
		t.Helper()
		checkCollector(t, newScrapeSource("config: {scrape_configs: [{job_name: a, "+job+"}]}"), part)
	}
	f("static_configs: [{targets: ['localhost:8888', '0.0.0.0:1', '[::1]:2', '${env:MY_POD_IP}:8888']}]", "!clustering")
	f("kubernetes_sd_configs: [{role: pod, selectors: [{role: pod, field: 'spec.nodeName=${env:K8S_NODE_NAME:-n}'}]}]", "!clustering")
	f("kubernetes_sd_configs: [{role: pod}], relabel_configs: [{action: keep, source_labels: [a], regex: '${NODE_NAME}'}]", "!clustering")
	f("static_configs: [{targets: ['localhost:8888', 'db:1']}]", "clustering")
	f("static_configs: [{targets: ['${env:DB_HOSTNAME:-db}:1']}]", "clustering")
	f("static_configs: [{targets: ['localhost:8888']}], kubernetes_sd_configs: [{role: pod}]", "clustering")
}

// Patterns are relative to the working directory, and references in the files are not expanded.
func TestCollectorReadsJobFiles(t *testing.T) {
	f := func(pattern, text string, parts ...string) {
		t.Helper()
		from := newScrapeSource("config: {global: {scrape_interval: 7s}, scrape_config_files: ['" + pattern + "']}")
		from.Files = func(pattern string) []convert.File {
			return []convert.File{{Name: strings.Replace(pattern, "*", "a", 1), Text: []byte(text)}}
		}
		checkCollector(t, from, parts...)
	}
	f("jobs/*.yml", "scrape_configs: [{job_name: a, bearer_token_file: t, relabel_configs: [{target_label: b, replacement: '${x}$$'}]}]",
		`scrape_interval = "7s"`, `"/home/jobs/t"`, `replacement = "${x}$$"`)
	f("jobs/*.yml", "scrape_configs:\n  a: b: c\n", "error", "mapping values")
	f("${env:DIR}/*.yml", "", "error", "without variables")
}

func TestRejectedSettingsCanBeOmitted(t *testing.T) {
	f := func(from convert.Source, parts ...string) {
		t.Helper()
		r, _ := convert.Collector(from, sharedKinds())
		from.Omit(r.ArgumentErrors)
		checkCollector(t, from, parts...)
	}
	f(newScrapeSource("target_allocator: {endpoint: e}, config: {scrape_configs: [{job_name: stays}]}"), "left out: target_allocator", "stays")
	f(newExporterSource("prometheusremotewrite", "endpoint: 'http://stays', translation_strategy: NoTranslation", ""), "left out: translation_strategy", "stays")
	f(newExporterSource("otlphttp", "endpoint: 'http://stays', middlewares: [{id: a}]", ""), "left out: middlewares", "stays")
	f(newExporterSource("loki", "endpoint: 'http://stays', colour: red", ""), "left out: colour", "stays")
}

func TestOwnImplementationsGetTheCollectorsDefaults(t *testing.T) {
	f := func(settings string, parts ...string) {
		t.Helper()
		checkCollector(t, convert.Source{Text: []byte("processors: {resourcedetection: {" + settings + `}}
receivers: {zipkin: }
exporters: {logging: {loglevel: debug}}
service: {pipelines: {traces: {receivers: [zipkin], processors: [resourcedetection], exporters: [logging]}}}`)}, parts...)
	}
	f("detectors: [hetzner]", "hetzner { resource_attributes { cloud.platform { enabled = false }", `verbosity = "detailed"`)
	f("consul: {meta: {rack: }}", `meta = ["rack"]`, "!hetzner")
	f("ec2: {tags: [a], tags_from_imds: true}", `tags = ["a"]`)
	f("ec2: {tags: [a]}", "error", "set tags_from_imds")
}

func TestBatchOfAnExporterGetsTheCollectorsDefaults(t *testing.T) {
	f := func(queue string, parts ...string) {
		t.Helper()
		checkCollector(t, newExporterSource("otlp", "endpoint: 'a:4317', sending_queue: {"+queue+"}", ""), parts...)
	}
	f("batch: ", "min_size = 8192", "max_size = 0")
	f("batch: {min_size: 10}", "min_size = 10", "max_size = 0")
	f("sizer: bytes, queue_size: 100000, batch: {}", `batch { sizer = "bytes"`)
	f("num_consumers: 2", "!min_size")
}
