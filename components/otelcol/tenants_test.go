package otelcol

import (
	"context"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/open-telemetry/opentelemetry-collector-contrib/processor/intervalprocessor"

	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/base/vfs/vfstest"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/pipeline"
	kinds "github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/testkit/testenv"
)

const (
	tenantAuth    = `otelcol.auth.headers "tenant" { header { key = "X-Scope-OrgID"; from_context = "X-Scope-OrgID" } }` + "\n"
	forwardTenant = "auth = otelcol.auth.headers.tenant.handler"
)

// postAs is like postJSON for a tenant.
func postAs(t *testing.T, addr any, tenant, signal, body string) {
	t.Helper()
	var last any
	waitFor(t, func() bool {
		r, _ := http.NewRequest(http.MethodPost, fmt.Sprintf("http://%s/v1/%s", addr, signal), strings.NewReader(body))
		r.Header = http.Header{"Content-Type": {"application/json"}, "X-Scope-Orgid": {tenant}}
		resp, err := http.DefaultClient.Do(r)
		if last = err; err != nil {
			return false
		}
		resp.Body.Close()
		last = resp.Status
		return resp.StatusCode == http.StatusOK
	}, func() string { return fmt.Sprint(signal, " are not accepted: ", last) })
}

var tenantHeader = regexp.MustCompile(`X-Scope-Orgid:\[(\w*)\]`)

// awaitMatches waits for the matches of expr in all requests, each with the tenant of its request
// before it. Any other match is an error.
func (b *backend) awaitMatches(expr string, want ...string) {
	b.t.Helper()
	re := regexp.MustCompile(expr)
	var got []string
	waitFor(b.t, func() bool {
		got = nil
		for _, request := range b.list() {
			tenant := "nobody"
			if m := tenantHeader.FindStringSubmatch(request); m != nil {
				tenant = m[1]
			}
			for _, m := range re.FindAllStringSubmatch(request, -1) {
				got = append(got, tenant+" "+m[1])
			}
		}

		got = slices.Compact(slices.Sorted(slices.Values(got)))
		hasOther := slices.ContainsFunc(got, func(text string) bool { return !slices.Contains(want, text) })
		return hasOther || len(got) == len(want)
	}, func() string { return fmt.Sprintf("got %q; want %q in %s", got, want, b.list()) })

	if !slices.Equal(got, want) {
		b.t.Errorf("got %q; want %q", got, want)
	}
}

// callTrace returns a call from a client to a server. Its IDs are always the same.
func callTrace(name string, status int) string {
	return fmt.Sprintf(`{"resourceSpans": [{"resource": {"attributes": [%s, %s]}, "scopeSpans": [{"spans": [
		{"name": %[3]q, "kind": 3, "traceId": "01020304050607080102030405060708", "spanId": "0000000000000001", "status": {"code": %[4]d}},
		{"name": %[3]q, "kind": 2, "traceId": "01020304050607080102030405060708", "spanId": "0000000000000002", "parentSpanId": "0000000000000001"}]}]}]}`,
		attributeJSON("service.name", "shop"), attributeJSON("host.id", "h1"), name, status)
}

// Two tenants send the same series or trace. Each must get the result of its own data alone, also from a
// component that precedes the one under test and holds the data.
func TestEveryProcessorAndConnectorKeepsTenantsApart(t *testing.T) {
	added := Processor("added", intervalprocessor.NewFactory)
	untested := map[string]bool{}
	for _, k := range append(Kinds(), added) {
		if strings.HasPrefix(k.Name, "otelcol.processor.") || strings.HasPrefix(k.Name, "otelcol.connector.") {
			untested[strings.TrimPrefix(k.Name, "otelcol.")] = true
		}
	}

	type input struct{ signal, a, b string }
	f := func(kind, arguments string, in input, expr string, want ...string) {
		delete(untested, kind)
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			b := newBackend(t)
			config := tenantAuth + fmt.Sprintf(`otelcol.%s "x" { %s; output { metrics = OUT; logs = OUT; traces = OUT } }`, kind, arguments)
			config = b.buildConfig(kind, forwardTenant, config)
			if in.signal == "traces" && !testenv.IsShort(t) {
				config = strings.Replace(config, "traces  = [otelcol."+kind+".x.input]", "traces = [otelcol.processor.tail_sampling.first.input]", 1)
				config += strings.ReplaceAll(`; otelcol.processor.tail_sampling "first" { decision_wait = "1s"; policy { name = "all"; type = "always_sample" }
					output { traces = [otelcol.`+kind+`.x.input] } }`, "; ", "\n")
			}
			startNode(t, t.TempDir(), config, added)

			postAs(t, b.in, "a", in.signal, in.a)
			postAs(t, b.in, "b", in.signal, in.b)
			b.awaitMatches(expr, want...)
		})
	}

	sum := func(temporality, value, start, end int) string {
		return fmt.Sprintf(`{"resourceMetrics": [{"scopeMetrics": [{"metrics": [{"name": "m", "sum": {"isMonotonic": true, "aggregationTemporality": %d,
			"dataPoints": [{"asInt": %d, "startTimeUnixNano": "%d", "timeUnixNano": "%d"}]}}]}]}]}`, temporality, value, start, end)
	}
	deltas := input{"metrics", sum(1, 3, 10, 20), sum(1, 4, 20, 30)}
	totals := input{"metrics", sum(2, 3, 0, 20), sum(2, 4, 0, 30)}
	traces := input{"traces", callTrace("one", 0), callTrace("two", 0)}
	equalTraces := input{"traces", traces.a, traces.a}
	const value, name = `"asInt":"([1-9]\d*)"`, `"name":"(one|two)"`

	f("connector.count", "", traces, `"name":"(trace.span.count)"`, "a trace.span.count", "b trace.span.count")
	f("connector.host_info", `metrics_flush_interval = "50ms"`, equalTraces, value, "a 1", "b 1")
	f("connector.servicegraph", `metrics_flush_interval = "50ms"`, equalTraces, value, "a 1", "b 1")
	f("connector.spanlogs", "spans = true", traces, "span=(one|two)", "a one", "b two")
	f("connector.spanmetrics", `metrics_flush_interval = "50ms"; histogram { explicit { } }`, equalTraces, value, "a 1", "b 1")
	f("processor.added", `interval = "50ms"`, totals, value, "a 3", "b 4")
	f("processor.cumulativetodelta", `initial_value = "keep"`, totals, value, "a 3", "b 4")
	f("processor.deltatocumulative", "", deltas, value, "a 3", "b 4")
	f("processor.interval", `interval = "50ms"`, totals, value, "a 3", "b 4")
	f("processor.metric_start_time", "", input{"metrics", sum(2, 3, 0, 20), sum(2, 4, 0, 30)}, `"startTimeUnixNano":"(\d+)"`, "a 20", "b 30")
	f("processor.tail_sampling", `decision_wait = "1s"; policy { name = "two"; type = "span_count"; span_count { min_spans = 2; max_spans = 2 } }`,
		traces, name, "a one", "b two")

	for kind, arguments := range map[string]string{
		"attributes":            "",
		"batch":                 "",
		"discovery":             "targets = []",
		"filter":                "",
		"groupbyattrs":          "",
		"k8sattributes":         "passthrough = true",
		"memory_limiter":        `check_interval = "1s"; limit = "100GiB"`,
		"probabilistic_sampler": "sampling_percentage = 100",
		"redaction":             `blocked_values = ["card"]`,
		"resource":              `attribute { key = "k"; value = "v"; action = "insert" }`,
		"resourcedetection":     `detectors = ["env"]`,
		"span":                  `status { code = "Ok" }`,
		"transform":             "",
	} {
		f("processor."+kind, arguments, traces, name, "a one", "b two")
	}

	for kind := range untested {
		t.Errorf("%s is not tested", kind)
	}
}

// The shared batch processor forwards the tenant only for traces, so the metrics have a single series.
func TestTenantsAreCountedTogetherForAnExporterWithoutTenants(t *testing.T) {
	b := newBackend(t)
	startNode(t, t.TempDir(), b.buildConfig("connector.spanmetrics", "", tenantAuth+`
otelcol.connector.spanmetrics "x" { metrics_flush_interval = "50ms"; histogram { explicit { } }; output { metrics = [otelcol.processor.batch.x.input] } }
otelcol.processor.batch "x" { output { metrics = OUT; traces = [otelcol.exporter.otlphttp.traces.input] } }
otelcol.exporter.otlphttp "traces" { client { endpoint = URL; `+forwardTenant+` } }`))

	postAs(t, b.in, "a", "traces", callTrace("one", 0))
	postAs(t, b.in, "b", "traces", callTrace("one", 0))
	b.awaitMatches(`"asInt":"(2)"`, "nobody 2")
}

// samplerConfig keeps the traces with an error.
func samplerConfig(wait string) string {
	return tenantAuth + `otelcol.processor.tail_sampling "x" { decision_wait = "` + wait + `"
		policy { name = "errors"; type = "status_code"; status_code { status_codes = ["ERROR"] } }
		output { traces = OUT } }`
}

// sendEqualTraces sends one trace ID for three tenants. That of c has no error.
func sendEqualTraces(t *testing.T, addr any) {
	t.Helper()
	postAs(t, addr, "a", "traces", callTrace("one", 2))
	postAs(t, addr, "c", "traces", callTrace("three", 0))
	postAs(t, addr, "b", "traces", callTrace("two", 2))
}

const spanName = `"name":"(one|two|three)"`

func TestSamplerKeepsTenantsAcrossReloadAndCrash(t *testing.T) {
	if testing.Short() {
		t.Skip("waits for decisions")
	}

	b := newBackend(t)
	dir, crashed := t.TempDir(), t.TempDir()
	n := startNode(t, dir, b.buildConfig("processor.tail_sampling", forwardTenant, samplerConfig("1h")))
	sendEqualTraces(t, b.in)
	vfstest.CopyLiveDir(t, crashed, dir)

	n.load(b.buildConfig("processor.tail_sampling", forwardTenant, samplerConfig("1s")))
	b.awaitMatches(spanName, "a one", "b two")

	b = newBackend(t)
	startNode(t, crashed, b.buildConfig("processor.tail_sampling", forwardTenant, samplerConfig("1s")))
	b.awaitMatches(spanName, "a one", "b two")
}

func TestTracesKeepTheirTenantsThroughTheBalancerAndATransfer(t *testing.T) {
	testenv.RequireLinux(t, "further loopback addresses")
	if testing.Short() {
		t.Skip("waits for decisions")
	}

	hosts := map[string]string{"old": "127.0.0.2", "new": "127.0.0.3"}
	_, port, _ := strings.Cut(reserveAddrs(t, 1)[0].(string), ":")
	view := cell.New(owner.NewView(owner.Member{Name: "old"}))
	nodes := map[string]*node{}

	start := func(name, wait string) *backend {
		b := newBackend(t)
		cfg := pipeline.Config{
			Env: kinds.Env{Dir: t.TempDir(), Self: name, View: view, Host: func(node string) string { return hosts[node] }, HandOverTimeout: time.Second},
			HandOver: func(ctx context.Context, node, component string, request []byte) error {
				return nodes[node].ReceiveBacklog(ctx, component, request)
			},
		}
		nodes[name] = startPipeline(t, cfg, b.buildConfig("exporter.loadbalancing", forwardTenant, samplerConfig(wait)+`
otelcol.exporter.loadbalancing "x" { resolver { cluster { port = `+port+` } }; protocol { otlp { client { tls { insecure = true }; `+forwardTenant+` } } } }
otelcol.receiver.otlp "mine" { grpc { endpoint = "`+hosts[name]+":"+port+`"; include_metadata = true }
	output { traces = [otelcol.processor.tail_sampling.x.input, otelcol.exporter.otlphttp.x.input] } }`))
		return b
	}
	first := start("old", "1h")
	second := start("new", "1s")

	sendEqualTraces(t, first.in)
	first.awaitMatches(spanName, "a one", "b two", "c three") // so the sampler has them too
	view.Set(owner.NewView(owner.Member{Name: "new"}))
	second.awaitMatches(spanName, "a one", "b two")
}
