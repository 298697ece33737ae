package otelcol

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"go.opentelemetry.io/collector/confmap"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/divvy-collector/divvy/otel"
	"github.com/divvy-collector/divvy/otel/runner"
	"github.com/divvy-collector/divvy/pipeline"
)

// A backend is an OTLP/JSON receiver and a token server. It records each request as text, with its
// headers.
type backend struct {
	recorder
	t   *testing.T
	url string
	in  any // divvy's listen address
}

func newBackend(t *testing.T) *backend {
	b := &backend{t: t, in: reserveAddrs(t, 1)[0]}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		b.add(fmt.Sprintf("%v %s", r.Header, body))
		w.Header().Set("Content-Type", "application/json")
		io.WriteString(w, `{"access_token": "ticket", "token_type": "Bearer"}`)
	}))
	t.Cleanup(server.Close)
	b.url = server.URL
	return b
}

// buildConfig completes text, in which IN is the listen address, OUT the exporter and URL the
// backend. If first is not empty, an OTLP receiver sends to that component.
func (b *backend) buildConfig(first, client, text string) string {
	if first != "" {
		text += fmt.Sprintf(`
otelcol.receiver.otlp "in" {
	http {
		endpoint         = IN
		include_metadata = true
	}
	output {
		traces  = [otelcol.%[1]s.x.input]
		metrics = [otelcol.%[1]s.x.input]
	}
}`, first)
	}
	return strings.NewReplacer("IN", fmt.Sprintf("%q", b.in), "OUT", "[otelcol.exporter.otlphttp.x.input]", "URL", strconv.Quote(b.url), "; ", "\n").Replace(text + `
otelcol.exporter.otlphttp "x" {
	encoding = "json"
	client { endpoint = URL; compression = "none"; ` + client + ` }
}`)
}

// awaitTexts waits until each of the texts has appeared in a request.
func (b *backend) awaitTexts(want ...string) {
	b.t.Helper()
	for _, text := range want {
		waitFor(b.t, func() bool { return strings.Contains(fmt.Sprint(b.list()), text) }, func() string { return fmt.Sprintf("%s is not in %s", text, b.list()) })
	}
}

func attributeJSON(key, value string) string {
	return fmt.Sprintf(`{"key":%q,"value":{"stringValue":%q}}`, key, value)
}

// checkoutTrace has a child span followed by the root span.
var checkoutTrace = `{"resourceSpans": [{"resource": {"attributes": [` + attributeJSON("service.name", "shop") + `,` + attributeJSON("host.id", "h1") + `]}, "scopeSpans": [{"spans": [
	{"name": "pay", "traceId": "01020304050607080102030405060708", "parentSpanId": "0102030405060708", "events": [{"attributes": [` + attributeJSON("card", "4111") + `]}]},
	{"name": "check out", "traceId": "01020304050607080102030405060708", "endTimeUnixNano": "12", "status": {"code": 2}, "attributes": [` + attributeJSON("card", "4111") + `]}]}]}]}`

func TestProcessorsAndConnectorsTransformData(t *testing.T) {
	f := func(kind, arguments, signal, body string, want ...string) {
		t.Run(kind, func(t *testing.T) {
			b := newBackend(t)
			startNode(t, t.TempDir(), b.buildConfig(kind, "", fmt.Sprintf(`otelcol.%s "x" { %s; output { metrics = OUT; logs = OUT; traces = OUT } }`, kind, arguments)))
			postJSON(t, b.in, signal, body)
			b.awaitTexts(want...)
		})
	}
	sums := func(temporality int, start string) string {
		return fmt.Sprintf(`{"resourceMetrics": [{"scopeMetrics": [{"metrics": [{"name": "m", "sum": {"isMonotonic": true, "aggregationTemporality": %d,
			"dataPoints": [{"asDouble": 3, "timeUnixNano": "10"}, {"asDouble": 4, "startTimeUnixNano": %q, "timeUnixNano": "20"}]}}]}]}]}`, temporality, start)
	}
	const trace = "tid=01020304050607080102030405060708"
	t.Setenv("OTEL_RESOURCE_ATTRIBUTES", "zone=eu,host.id=other")
	f("processor.resourcedetection", `detectors = ["env", "system"]; override = false; system { hostname_sources = ["os"]; resource_attributes { host.arch { enabled = true } } }`,
		"traces", checkoutTrace, attributeJSON("zone", "eu"), attributeJSON("host.id", "h1"), attributeJSON("host.arch", runtime.GOARCH))
	useKubeconfigWithTwoClusters(t)
	f("processor.resourcedetection", `detectors = ["kubeadm", "kubernetes_node"]; kubeadm { auth_type = "kubeConfig" }; kubernetes_node { auth_type = "kubeConfig"; context = "prod" }`,
		"traces", checkoutTrace, attributeJSON("k8s.cluster.uid", "test"), attributeJSON("k8s.node.uid", "prod"))
	f("processor.discovery", `targets = [{"__address__" = "127.0.0.1:80", "team" = "a"}]`, "traces", checkoutTrace, attributeJSON("host.id", "h1")+","+attributeJSON("team", "a")+"]")
	f("processor.attributes", "", "traces", checkoutTrace, attributeJSON("card", "4111"))
	f("processor.transform", `error_mode = "propagate"; statements { trace = ["set(span.attributes[\"kind\"], \"text\") where Int(span.name) == nil"] }`,
		"traces", checkoutTrace, attributeJSON("kind", "text"))
	f("processor.transform", `trace_statements { context = "span"; statements = ["set(name, \"a\")"] }; statements { trace = ["set(span.name, Concat([span.name, \"b\"], \"\"))"] }`,
		"traces", checkoutTrace, `"name":"ab"`)
	f("processor.redaction", `allow_all_keys = true; blocked_values = ["4[0-9]+"]`, "traces", checkoutTrace, attributeJSON("card", "****"))
	f("processor.deltatocumulative", "", "metrics", sums(1, "10"), `"asDouble":7`)
	f("processor.metric_start_time", "", "metrics", sums(2, "0"), `"startTimeUnixNano":"10","timeUnixNano":"20"`)
	f("connector.host_info", `metrics_flush_interval = "10ms"`, "traces", checkoutTrace, "traces_host_info", attributeJSON("grafana.host.id", "h1"))
	f("connector.spanlogs", `roots = true; span_attributes = ["card"]; labels = ["svc"]`, "traces", checkoutTrace,
		`"span=\"check out\" dur=12ns status=Error card=4111 svc=shop `+trace+`"`, attributeJSON("traces", "root")+","+attributeJSON("svc", "shop"))
	f("connector.spanlogs", `processes = true; events = true; event_attributes = ["card"]`, "traces", checkoutTrace,
		`"svc=shop `+trace+`"`, `"span=pay dur=0ns svc=shop `+trace+` card=4111"`)
}

func TestReceiversAcceptTheirProtocols(t *testing.T) {
	f := func(kind, arguments, message, want string) {
		t.Run(kind, func(t *testing.T) {
			b := newBackend(t)
			startNode(t, t.TempDir(), b.buildConfig("", "", fmt.Sprintf(`otelcol.receiver.%s "x" { %s; output { logs = OUT; traces = OUT } }`, kind, arguments)))
			var conn net.Conn
			var err error
			waitFor(t, func() bool { conn, err = net.Dial("tcp", b.in.(string)); return err == nil }, func() string { return err.Error() })
			defer conn.Close()
			io.WriteString(conn, message)
			b.awaitTexts(want)
		})
	}
	f("tcplog", `listen_address = IN; operators = [{type = "json_parser"}]`, `{"a": "b"}`+"\n", attributeJSON("a", "b"))
	f("syslog", `tcp { listen_address = IN }`, "<34>1 2026-01-02T03:04:05Z host su - - - failed\n", attributeJSON("appname", "su"))
	f("fluentforward", `endpoint = IN`, "\x93\xa3app\x01\x81\xa3log\xa5hello", `"body":{"stringValue":"hello"}`)
	long := func(field string) string { return "\x0a\x00" + field + "\x00\x00\x00\x00\x00\x00\x00\x01" }
	thrift := "\x0c\x00\x01\x0b\x00\x01\x00\x00\x00\x04shop\x00" + "\x0f\x00\x02\x0c\x00\x00\x00\x01" + // the process, and a list of one span
		long("\x01") + long("\x02") + long("\x03") + long("\x04") + "\x0b\x00\x05\x00\x00\x00\x03pay\x08\x00\x07\x00\x00\x00\x01" + long("\x08") + long("\x09") + "\x00\x00"
	f("jaeger", `protocols { thrift_http { endpoint = IN } }`,
		fmt.Sprintf("POST /api/traces HTTP/1.1\r\nHost: x\r\nContent-Type: application/x-thrift\r\nContent-Length: %d\r\n\r\n%s", len(thrift), thrift), `"name":"pay"`)
}

func TestExportersAuthenticate(t *testing.T) {
	f := func(kind, arguments, want string) {
		t.Run(kind, func(t *testing.T) {
			b := newBackend(t)
			startNode(t, t.TempDir(), b.buildConfig("processor.batch", "auth = otelcol.auth."+kind+".x.handler",
				fmt.Sprintf(`otelcol.auth.%s "x" { %s }; otelcol.processor.batch "x" { output { traces = OUT } }`, kind, arguments)))
			postJSON(t, b.in, "traces", checkoutTrace)
			b.awaitTexts(want)
		})
	}
	t.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	t.Setenv("AWS_ACCESS_KEY_ID", "id")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "key")
	f("basic", `client_auth { username = "u"; password = "p" }; htpasswd { inline = "other:secret" }`, "Authorization:[Basic dTpw]")
	f("oauth2", `client_id = "a"; client_secret = "b"; token_url = URL`, "Authorization:[Bearer ticket]")
	f("sigv4", `region = "eu-west-1"; service = "xray"`, "/eu-west-1/xray/aws4_request")
	f("headers", `header { key = "X-Scope-OrgID"; from_attribute = "user"; default_value = "anonymous" }`, "X-Scope-Orgid:[anonymous]")
	f("headers", `header { key = "X-Scope-OrgID"; from_context = "user-agent" }`, "X-Scope-Orgid:[Go-http-client/1.1]")
}

func TestFilelogResumesAfterRestart(t *testing.T) {
	b := newBackend(t)
	dir := t.TempDir()
	file := filepath.Join(t.TempDir(), "app.log")
	lines := ""
	reader := b.buildConfig("", "", fmt.Sprintf(`otelcol.storage.file "x" { }
otelcol.receiver.filelog "x" { include = [%q]; start_at = "beginning"; storage = otelcol.storage.file.x.handler; output { logs = OUT } }`, file))
	for _, name := range []string{"before", "after"} {
		lines += name + "\n"
		if err := os.WriteFile(file, []byte(lines), 0o600); err != nil {
			t.Fatal(err)
		}
		n := startNode(t, dir, reader)
		b.awaitTexts(name)
		n.stop()
	}
	readings := regexp.MustCompile(`"observedTimeUnixNano":"\d+","body":{"stringValue":"(before|after)`).FindAllString(fmt.Sprint(b.list()), -1)
	slices.Sort(readings)
	if len(slices.Compact(readings)) != 2 {
		t.Errorf("a line was read again: %s", b.list())
	}
}

func TestGRPCEndpointDefaultsToPort443(t *testing.T) {
	f := func(endpoint string, want any) {
		t.Helper()
		if got, err := addDefaultGRPCPort(endpoint); got != want {
			t.Errorf("%s: %v, %v; want %v", endpoint, got, err, want)
		}
	}
	f("otlp.example.org", "otlp.example.org:443")
	f("https://gateway", "https://gateway:443")
	f("http://tempo:4317", "http://tempo:4317")
	f("unix:///run/otlp.sock", "unix:///run/otlp.sock")
	f("http://tempo:4318/v1/traces", nil)
}

func TestSyslogListensForUDPBesideTCP(t *testing.T) {
	b := newBackend(t)
	startNode(t, t.TempDir(), b.buildConfig("", "", `otelcol.receiver.syslog "x" { tcp { listen_address = IN }; udp { listen_address = IN }; output { logs = OUT } }`))
	conn, err := net.Dial("udp", b.in.(string))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	waitFor(t, func() bool {
		io.WriteString(conn, "<34>1 2026-01-02T03:04:05Z host su - - - failed\n")
		return len(b.list()) > 0
	}, func() string { return "nothing arrives" })
	b.awaitTexts(attributeJSON("appname", "su"))
}

// Each number and duration is set to 0, -1 and 1. The component must reject the value or run
// without crashing.
func TestNumericArgumentsDoNotCrash(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds")
	}
	file := filepath.Join(t.TempDir(), "app.log")
	if err := os.WriteFile(file, []byte("a line\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for name, rest := range map[string]string{
		"connector.host_info": "@", "connector.servicegraph": "@", "connector.spanmetrics": "histogram { explicit { } }; @", "processor.batch": "@",
		"processor.cumulativetodelta": "@", "processor.deltatocumulative": "@", "processor.interval": "@", "processor.metric_start_time": "@",
		"processor.tail_sampling": `policy { name = "a"; type = "always_sample" }; @`,
		"receiver.filelog":        fmt.Sprintf(`include = [%q]; start_at = "beginning"; @`, file),
		"receiver.jaeger":         `protocols { thrift_compact { endpoint = "127.0.0.1:PORT"; @ } }`,
		"receiver.syslog":         `udp { listen_address = "127.0.0.1:PORT"; async { @ } }`,
	} {
		k, ran := indexKinds()["otelcol."+name], 0
		_, port, _ := net.SplitHostPort(reserveAddrs(t, 1)[0].(string))
		for _, p := range k.schema().listBlocks(blockLocation{}) {
			for _, f := range p.schema.fields {
				for _, value := range []string{"0", "-1", "1", `"0s"`, `"-1s"`, `"1s"`} {
					cfg, err := k.evaluateBlock(nil, strings.NewReplacer("@", f.name+" = "+value, "PORT", port, "; ", "\n").Replace(rest))
					if err == nil && confmap.Validate(cfg) == nil {
						runBriefly(t, k, cfg)
						ran++
					}
				}
			}
		}
		if ran == 0 {
			t.Errorf("%s never ran", name)
		}
	}
}

// runBriefly starts a component, sends it a trace if it has started, and stops it.
func runBriefly(t *testing.T, k *kind, cfg any) {
	nowhere := otel.NewGate("nowhere")
	next := &otel.Outlet{}
	started := make(chan error, 100)
	nowhere.Close()
	next.Set(otel.Targets{Metrics: []*otel.Gate{nowhere}, Logs: []*otel.Gate{nowhere}, Traces: []*otel.Gate{nowhere}})
	r := runner.New(runner.Config{
		Name: k.name, Factory: k.factory, Log: slog.New(slog.DiscardHandler), Registry: prometheus.NewRegistry(), Next: next, Report: func(err error) { started <- err },
	}, runner.Blueprint{Config: cfg})
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	wg.Go(func() { r.Run(ctx) })
	if <-started == nil {
		d, _ := (&ptrace.JSONUnmarshaler{}).UnmarshalTraces([]byte(checkoutTrace))
		r.Gate().Traces(ctx, d)
	}
	cancel()
	wg.Wait()
}

func TestOnlySignalsWithOutputAreValidated(t *testing.T) {
	f := func(output string, valid bool) {
		t.Helper()
		text := newBackend(t).buildConfig("", "", `otelcol.processor.attributes "x" {
			include { match_type = "strict"; span_names = ["pay"] }; action { key = "card"; action = "delete" }; output { `+output+` } }`)
		if err := pipeline.Validate(pipeline.Config{Kinds: Kinds()}, map[string][]byte{"a.alloy": []byte(text)}); (err == nil) != valid {
			t.Errorf("with the output %q: %v", output, err)
		}
	}
	f("traces = OUT", true)
	f("", true)
	f("traces = OUT; logs = OUT", false)
}
