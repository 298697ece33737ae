package e2e

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// Components for the cases: the input by OTLP, and the output to the backend.
const (
	contribOTLPReceiver = `otlp: {protocols: {http: {endpoint: "${env:HOST}:24318"}}}`
	contribOTLPExporter = `otlphttp: {endpoint: "http://${env:HOST}:25318"}`
)

// formatContribPipeline returns a file with one pipeline. The receiver and the exporter are "name: settings".
func formatContribPipeline(signal, receiver, exporter string) string {
	receiverName, _, _ := strings.Cut(receiver, ":")
	exporterName, _, _ := strings.Cut(exporter, ":")

	return fmt.Sprintf(`
receivers:
  %s
exporters:
  %s
service:
  telemetry: {metrics: {level: none}}
  pipelines:
    %s:
      receivers: [%s]
      exporters: [%s]
`, receiver, exporter, signal, receiverName, exporterName)
}

// newExporterCase returns a case that sends a file of testdata/contrib through an exporter.
func newExporterCase(name, signal, exporter string, required ...string) contribCase {
	kind, _, _ := strings.Cut(signal, "-")
	file := formatContribPipeline(kind, contribOTLPReceiver, exporter)

	return contribCase{name: name, files: []string{file}, signal: signal, required: required}
}

func TestContribCollectorServesTheSameMetrics(t *testing.T) {
	f := func(name, settings string, observe func(*contribFixture) []string, required ...string) contribCase {
		c := newExporterCase(name, "metrics", `prometheus: {endpoint: "${env:HOST}:28889", `+settings+`}`, required...)
		c.observe = observe
		return c
	}

	const labels = `namespace: shop, const_labels: {site: north}, send_timestamps: true, resource_to_telemetry_conversion: {enabled: true}`
	compareWithCollector(t, contribProgram, []contribCase{
		f("default", "", scrapeExporter, "http_requests_total{", "queue_size_bytes{", "http_duration_seconds_bucket{"),
		f("labels", labels, scrapeExporter, "shop_http_requests_total{", `site="north"`, `host_name="web-1"`, "shop_queue_size_bytes{"),
		f("expiry", "metric_expiration: 5s", scrapeExporterUntilExpiry, "http_requests_total{", "queue_size_bytes{"),
	})
}

func scrapeExporter(fx *contribFixture) []string {
	scrape := func() []string { return fx.get(":28889/metrics") }
	fx.awaitRequired(scrape)

	// The first scrape with the required metrics may have overlapped the export.
	return scrape()
}

// scrapeExporterUntilExpiry waits for the metrics, and returns the page after they have expired.
func scrapeExporterUntilExpiry(fx *contribFixture) (page []string) {
	scrapeExporter(fx)

	fx.awaitWhileRunning("the metrics expire", func() bool {
		return !strings.Contains(strings.Join(fx.get(":28889/metrics"), "\n"), "{")
	})
	return fx.get(":28889/metrics")
}

func TestContribCollectorWritesTheSameSamples(t *testing.T) {
	f := func(name, settings string, required ...string) contribCase {
		exporter := `prometheusremotewrite: {endpoint: "http://${env:HOST}:25318/api/v1/write", ` + settings + `}`
		return newExporterCase(name, "metrics", exporter, required...)
	}

	// Except on target_info, divvy keeps the label names of the Collector v0.157.0.
	names := f("label names", "", `_b="1"`, `_d="2"`, `host_name="point"`, `rack__id="7"`)
	names.signal = "metrics-labels"
	names.renamed = []string{"a__b=", "a_b=", "c__d=", "c_d=", "x__y=", "x_y="}

	conflicts := f("label conflicts", "resource_to_telemetry_conversion: {enabled: true}", `_id="7" service_name`, `zone_name="north;south"`)
	conflicts.signal = "metrics-labels"
	conflicts.renamed = append([]string{
		`"queued" _owner="ann"`, `"queued"`,
		`job="cart" otel_`, `job="cart" key_owner="ann" otel_`,
		`rack__id="7" service_name`, `rack_id="7" service_name`,
	}, names.renamed...)

	auth := f("auth", "auth: {authenticator: basicauth}, headers: {X-Scope-OrgID: shop}", `auth="Basic YW5uOnNlY3JldA==" tenant="shop"`)
	auth.files[0] += `
  extensions: [basicauth]
extensions:
  basicauth: {client_auth: {username: ann, password: secret}}
`

	compareWithCollector(t, contribProgram, []contribCase{
		f("default", "", `otel_scope_name="server"`, `otel_scope_name="client"`, `"target_info"`),
		f("namespace", "namespace: shop, external_labels: {site: north}", `"shop_http_requests_total"`, `site="north"`),
		f("resource", "resource_to_telemetry_conversion: {enabled: true}", `"http_requests_total" code="200" host_name="web-1"`),
		f("no suffixes", "translation_strategy: UnderscoreEscapingWithoutSuffixes", `"http_requests"`, `"queue_size"`),
		names,
		conflicts,
		auth,
	})
}

func TestContribCollectorPushesTheSameLogsToLoki(t *testing.T) {
	f := func(name, signal, settings string, required ...string) contribCase {
		return newExporterCase(name, signal, `loki: {endpoint: "http://${env:HOST}:25318/loki/api/v1/push", `+settings+`}`, required...)
	}

	compareWithCollector(t, contribLokiProgram, []contribCase{
		f("default", "logs", "", `job="shop/cart"`, "order placed", "payment failed"),
		f("fewer labels", "logs", "default_labels_enabled: {exporter: false, level: false}", "order placed", "payment failed"),
		f("hints", "logs-hints", "", "as JSON", "as logfmt", "as raw text", "for a tenant"),
	})
}

func TestContribCollectorSendsTheSameSpansToZipkin(t *testing.T) {
	const exporter = `zipkin: {endpoint: "http://${env:HOST}:25318/api/v2/spans"}`

	compareWithCollector(t, contribProgram, []contribCase{
		newExporterCase("default", "traces", exporter, `"name":"checkout"`, `"name":"charge"`),
	})
}

func TestContribCollectorChangesResourcesInTheSameWay(t *testing.T) {
	const processor = `
      processors: [resource]
processors:
  resource:
    attributes:
      - {key: site, value: north, action: insert}
      - {key: service.name, value: unused, action: insert}
      - {key: replicas, value: 3, action: upsert}
      - {key: node, from_attribute: host.name, action: upsert}
      - {key: host.name, pattern: '^(?P<role>\w+)-', action: extract}
      - {key: service.instance.id, action: hash}
      - {key: host.name, action: delete}
`

	var cases []contribCase
	for _, signal := range []string{"metrics", "logs", "traces"} {
		c := newExporterCase(signal, signal, contribOTLPExporter, `"north"`, `"role"`)
		c.files[0] += processor
		cases = append(cases, c)
	}
	compareWithCollector(t, contribProgram, cases)
}

func TestContribCollectorMergesFilesInTheSameWay(t *testing.T) {
	// The second file replaces a value and two lists, and adds to a map.
	const first = `
      processors: [batch]
processors:
  batch: {timeout: 100ms}
  resource: {attributes: [{key: first, value: replaced, action: insert}]}
`
	const second = `
processors:
  resource: {attributes: [{key: second, value: merged, action: insert}]}
exporters:
  otlphttp: {headers: {X-Scope-OrgID: second}}
service: {pipelines: {traces: {processors: [resource, batch]}}}
`
	const exporter = `otlphttp: {endpoint: "http://${env:HOST}:25318", headers: {Authorization: first, X-Scope-OrgID: first}}`

	c := newExporterCase("two files", "traces", exporter, `auth="first" tenant="second"`, `"merged"`)
	c.files = []string{c.files[0] + first, second}
	compareWithCollector(t, contribProgram, []contribCase{c})
}

func TestContribCollectorRespondsToProbesInTheSameWay(t *testing.T) {
	f := func(name, settings, path string) contribCase {
		file := formatContribPipeline("traces", contribOTLPReceiver, contribOTLPExporter) + `
  extensions: [health_check]
extensions:
  health_check: {endpoint: "${env:HOST}:23133", ` + settings + `}
`
		observe := func(fx *contribFixture) []string { return probeHealth(fx, path) }
		return contribCase{name: name, files: []string{file}, observe: observe, required: []string{path + ": 200"}}
	}

	compareWithCollector(t, contribProgram, []contribCase{
		f("default", "", "/"),
		f("path and body", "path: /health, response_body: {healthy: fine, unhealthy: broken}", "/health"),
	})
}

var healthTimes = regexp.MustCompile(`"(upSince|uptime)":"[^"]+"`)

// probeHealth returns the responses of a ready program for path and for another path, without times.
func probeHealth(fx *contribFixture, path string) []string {
	ready := fx.awaitRequired(func() []string { return fx.get(":23133" + path) })
	text := strings.Join(slices.Concat(ready, fx.get(":23133/other")), " ")

	return []string{healthTimes.ReplaceAllString(text, `"$1":TIME`)}
}
