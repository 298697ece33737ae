package otelcol

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
	"go.opentelemetry.io/collector/pdata/plog"
	"go.opentelemetry.io/collector/pdata/pmetric"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/divvy-collector/divvy/base/memory"
	"github.com/divvy-collector/divvy/base/vfs/vfstest"
	"github.com/divvy-collector/divvy/components/args"
	"github.com/divvy-collector/divvy/components/loki"
	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/otel"
	"github.com/divvy-collector/divvy/pipeline"
	kinds "github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry/sinktest"
	"github.com/divvy-collector/divvy/testkit/testnet"
)

// waitTimeout bounds each wait. A passing test never reaches it.
const waitTimeout = 30 * time.Second

// A recorder collects the names of the items that reach the end of a pipeline.
type recorder struct {
	mu    sync.Mutex
	names []string
}

func (r *recorder) add(name string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.names = append(r.names, name)
}

// list returns the recorded names, sorted and without duplicates.
func (r *recorder) list() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Compact(slices.Sorted(slices.Values(r.names)))
}

// await waits until exactly the names in want are recorded.
func (r *recorder) await(t *testing.T, want ...string) {
	t.Helper()
	slices.Sort(want)
	waitFor(t, func() bool { return slices.Equal(r.list(), want) }, func() string { return fmt.Sprintf("got %q; want %q", r.list(), want) })
}

// waitFor polls ok until it returns true.
func waitFor(t *testing.T, ok func() bool, describeFailure func() string) {
	t.Helper()
	tick := time.NewTicker(5 * time.Millisecond)
	defer tick.Stop()
	for deadline := time.Now().Add(waitTimeout); !ok(); <-tick.C {
		if time.Now().After(deadline) {
			t.Fatal(describeFailure())
		}
	}
}

// kind returns the component type test.inbox, which records its input.
func (r *recorder) kind() kinds.Kind {
	return kinds.Of[struct{}, consumerExports]("test.inbox", func(env kinds.Env, _ struct{}) (kinds.Instance[struct{}], error) {
		d := otel.NewGate(env.ID)
		env.Export(consumerExports{Consumer{d}})
		return recordingComponent{d, r}, nil
	})
}

// A recordingComponent implements test.inbox.
type recordingComponent struct {
	gate *otel.Gate
	to   *recorder
}

func (c recordingComponent) Run(ctx context.Context) error {
	c.gate.Open(otel.Input{
		Metrics: func(_ context.Context, d pmetric.Metrics) error {
			c.to.add(d.ResourceMetrics().At(0).ScopeMetrics().At(0).Metrics().At(0).Name())
			return nil
		},
		Logs: func(_ context.Context, d plog.Logs) error {
			c.to.add(d.ResourceLogs().At(0).ScopeLogs().At(0).LogRecords().At(0).Body().Str())
			return nil
		},
		Traces: func(_ context.Context, d ptrace.Traces) error {
			for _, r := range d.ResourceSpans().All() {
				c.to.add(r.ScopeSpans().At(0).Spans().At(0).Name())
			}
			return nil
		},
	})
	<-ctx.Done()
	c.gate.Close()
	return nil
}

func (recordingComponent) Update(struct{}) error { return nil }

// A node runs a configuration.
type node struct {
	*pipeline.Pipeline
	t        *testing.T
	registry *prometheus.Registry
	stop     func()
}

func (n *node) hasMetric(name string) bool { return n.countSeries(name) > 0 }

// countSeries returns the number of series of the named metric.
func (n *node) countSeries(name string) int {
	n.t.Helper()
	families, err := n.registry.Gather()
	if err != nil {
		n.t.Error(err)
	}
	i := slices.IndexFunc(families, func(f *dto.MetricFamily) bool { return f.GetName() == name })
	if i < 0 {
		return 0
	}
	return len(families[i].Metric)
}

// startNode runs text until the test ends, or stop is called.
func startNode(t *testing.T, dir, text string, more ...kinds.Kind) *node {
	t.Helper()
	return startNodeWithEnv(t, kinds.Env{Dir: dir}, text, more...)
}

// startNodeWithEnv is like startNode, but env may describe a cluster.
func startNodeWithEnv(t *testing.T, env kinds.Env, text string, more ...kinds.Kind) *node {
	t.Helper()
	return startPipeline(t, pipeline.Config{Env: env, Kinds: more}, text)
}

func startWithBudget(t *testing.T, budget *memory.Budget, text string) *node {
	t.Helper()
	return startPipeline(t, pipeline.Config{Env: kinds.Env{Dir: t.TempDir()}, Memory: budget}, text)
}

// startPipeline adds the kinds of this package, a log and a registry to cfg.
func startPipeline(t *testing.T, cfg pipeline.Config, text string) *node {
	t.Helper()
	registry, env := prometheus.NewRegistry(), &cfg.Env
	cfg.Kinds = append(Kinds(), cfg.Kinds...)
	env.Log = slog.New(slog.NewTextHandler(t.Output(), nil))
	env.Registry = registry
	env.Drain = 50 * time.Millisecond
	n := &node{t: t, registry: registry, Pipeline: pipeline.New(cfg)}
	n.load(text)
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- n.Run(ctx) }()
	n.stop = sync.OnceFunc(func() {
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
	t.Cleanup(n.stop)
	return n
}

func (n *node) load(text string) {
	n.t.Helper()
	if err := n.Load(map[string][]byte{"test.alloy": []byte(text)}); err != nil {
		n.t.Fatal(err)
	}
}

// reserveAddrs returns n unused addresses.
func reserveAddrs(t *testing.T, n int) (list []any) {
	t.Helper()
	for range n {
		list = append(list, testnet.ReserveAddr(t))
	}
	return list
}

// sendItem posts a span, a log record or a metric as JSON, retrying until it is accepted.
func sendItem(t *testing.T, addr any, signal, name string) {
	t.Helper()
	body := fmt.Sprintf(map[string]string{
		"traces":  `{"resourceSpans": [{"scopeSpans": [{"spans": [{"name": %q, "traceId": "01020304050607080102030405060708", "spanId": "0102030405060708"}]}]}]}`,
		"logs":    `{"resourceLogs": [{"scopeLogs": [{"logRecords": [{"body": {"stringValue": %q}}]}]}]}`,
		"metrics": `{"resourceMetrics": [{"scopeMetrics": [{"metrics": [{"name": %q, "gauge": {"dataPoints": [{"asInt": "1", "timeUnixNano": "1000000000"}]}}]}]}]}`,
	}[signal], name)
	postJSON(t, addr, signal, body)
}

// postJSON posts a body, retrying until it is accepted.
func postJSON(t *testing.T, addr any, signal, body string) {
	t.Helper()
	var last string
	waitFor(t, func() bool {
		resp, err := http.Post(fmt.Sprintf("http://%s/v1/%s", addr, signal), "application/json", strings.NewReader(body))
		if err != nil {
			last = err.Error()
			return false
		}
		defer resp.Body.Close()
		text, _ := io.ReadAll(resp.Body)
		last = resp.Status + " " + string(text)
		return resp.StatusCode == http.StatusOK
	}, func() string { return signal + " are not accepted: " + last })
}

const receiverConfig = `
otelcol.receiver.otlp "in" {
	grpc { endpoint = %q }
	http {
		endpoint = %q
		auth     = otelcol.auth.basic.us.handler
	}
	output {
		metrics = [test.inbox.end.input]
		logs    = [test.inbox.end.input]
		traces  = [test.inbox.end.input]
	}
}

otelcol.auth.basic "us" {
	username = "u"
	password = "p"
}

test.inbox "end" { }
`

const senderConfig = `
otelcol.receiver.otlp "in" {
	http { endpoint = %q }
	output {
		metrics = [otelcol.processor.batch.all.input]
		logs    = [otelcol.processor.batch.all.input]
		traces  = [otelcol.processor.batch.all.input]
	}
}

otelcol.processor.batch "all" {
	timeout = "1ms"
	output {
		metrics = [otelcol.exporter.otlp.next.input]
		logs    = [otelcol.exporter.otlphttp.next.input]
		traces  = [otelcol.exporter.otlp.next.input, otelcol.exporter.otlphttp.next.input]
	}
}

otelcol.exporter.otlp "next" {
	client {
		endpoint = %q
		tls { insecure = true }
	}
	retry_on_failure { initial_interval = "10ms" }
}

otelcol.exporter.otlphttp "next" {
	client {
		endpoint = "http://%s"
		auth     = otelcol.auth.basic.them.handler
	}
	retry_on_failure { initial_interval = "10ms" }
}

otelcol.auth.basic "them" {
	username = "u"
	password = "p"
}
`

// Three signals pass two nodes over both protocols, one of them with a password.
func TestTwoNodesPassThreeSignals(t *testing.T) {
	a, end := reserveAddrs(t, 3), &recorder{}
	n := startNode(t, t.TempDir(), fmt.Sprintf(senderConfig, a...))
	startNode(t, t.TempDir(), fmt.Sprintf(receiverConfig, a[1:]...), end.kind())
	sendItem(t, a[0], "traces", "a span")
	sendItem(t, a[0], "logs", "a line")
	sendItem(t, a[0], "metrics", "a metric")
	end.await(t, "a span", "a line", "a metric")
	for _, name := range []string{"otelcol_receiver_accepted_spans_total", "otelcol_exporter_sent_log_records_total", "otelcol_exporter_queue_size"} {
		// The sender counts after the response, which follows the arrival.
		waitFor(t, func() bool { return n.hasMetric(name) }, func() string { return "there is no metric " + name })
	}
	n.load(`otelcol.exporter.debug "alone" { }`)
	waitFor(t, func() bool { return !n.hasMetric("otelcol_receiver_accepted_spans_total") }, func() string { return "metrics outlive their component" })
}

const directConfig = `
otelcol.receiver.otlp "in" {
	http { endpoint = %q }
	output { traces = [otelcol.exporter.otlp.next.input] }
}

otelcol.exporter.otlp "next" {
	client {
		endpoint = %q
		tls { insecure = true }
	}
	retry_on_failure { initial_interval = "10ms" }
}
`

// Spans that were acknowledged while the receiver was down are delivered by the next process, even
// without a clean shutdown.
func TestAcknowledgedSpansSurviveKill(t *testing.T) {
	a, end := reserveAddrs(t, 3), &recorder{}
	before, after := t.TempDir(), t.TempDir()
	node := startNode(t, before, fmt.Sprintf(directConfig, a[:2]...))
	var want []string
	for i := range 20 {
		want = append(want, fmt.Sprintf("span %d", i))
		sendItem(t, a[0], "traces", want[i])
	}
	vfstest.CopyLiveDir(t, after, before)
	node.stop()
	startNode(t, t.TempDir(), fmt.Sprintf(receiverConfig, a[1:]...), end.kind())
	startNode(t, after, fmt.Sprintf(directConfig, a[:2]...))
	end.await(t, want...)
}

// A reload that changes only the outputs keeps the port open and loses no data.
func TestReloadOfOutputsKeepsThePort(t *testing.T) {
	a, end := reserveAddrs(t, 1), &recorder{}
	text := fmt.Sprintf(`
otelcol.receiver.otlp "in" {
	http { endpoint = %q }
	output { traces = [TARGET] }
}
test.inbox "end" { }
otelcol.processor.batch "extra" {
	timeout = "1ms"
	output { traces = [test.inbox.end.input] }
}`, a...)
	short := strings.ReplaceAll(text, "TARGET", "test.inbox.end.input")
	short = short[:strings.Index(short, "otelcol.processor")]
	long := strings.ReplaceAll(text, "TARGET", "otelcol.processor.batch.extra.input")
	n := startNode(t, t.TempDir(), short, end.kind())
	sendItem(t, a[0], "traces", "first")
	conn, err := net.Dial("tcp", a[0].(string)) // would break if the listener was closed
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	want := []string{"first"}
	for i := range 50 {
		n.load([]string{long, short}[i%2])
		want = append(want, fmt.Sprintf("span %d", i))
		sendItem(t, a[0], "traces", want[i+1])
	}
	end.await(t, want...)
	if _, err := conn.Write([]byte("GET / HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n")); err != nil {
		t.Fatal(err)
	}
	if response, err := io.ReadAll(conn); err != nil || !bytes.HasPrefix(response, []byte("HTTP/1.1 404")) {
		t.Errorf("the old connection returned %q, %v", response, err)
	}
}

func TestPortInUseIsRetried(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	end := &recorder{}
	n := startNode(t, t.TempDir(), fmt.Sprintf(`
otelcol.receiver.otlp "in" {
	http { endpoint = %q }
	output { traces = [test.inbox.end.input] }
}
test.inbox "end" { }`, l.Addr()), end.kind())
	health := func() string {
		for _, c := range n.Components() {
			if c.Name == "otelcol.receiver.otlp" {
				return c.Health.State.String() + " " + c.Health.Message
			}
		}
		return "gone"
	}
	waitFor(t, func() bool { return strings.Contains(health(), "address already in use") }, health)
	l.Close()
	sendItem(t, l.Addr(), "traces", "late")
	end.await(t, "late")
}

// Metrics become samples and log records become lines, with the conventional names and labels.
func TestMetricsAndLogsAreExportedToPrometheusAndLoki(t *testing.T) {
	a, samples := reserveAddrs(t, 1), sinktest.NewRecorder()
	lines := make(chan string, 10)
	receivers := kinds.Of[struct{}, sinksExport]("test.sinks", func(env kinds.Env, _ struct{}) (kinds.Instance[struct{}], error) {
		env.Export(sinksExport{args.Receiver{Sink: samples}, loki.Receiver{Sink: channelSink(lines)}})
		return recordingComponent{otel.NewGate("unused"), &recorder{}}, nil
	})
	startNode(t, t.TempDir(), fmt.Sprintf(`
otelcol.receiver.otlp "in" {
	http { endpoint = %q }
	output {
		metrics = [otelcol.exporter.prometheus.to.input]
		logs    = [otelcol.exporter.loki.to.input]
	}
}
otelcol.exporter.prometheus "to" { forward_to = [test.sinks.all.samples] }
otelcol.exporter.loki "to" { forward_to = [test.sinks.all.lines, otelcol.receiver.loki.back.receiver] }
otelcol.receiver.loki "back" {
	output { }
}
test.sinks "all" { }`, a...), receivers)
	postJSON(t, a[0], "metrics", `{"resourceMetrics": [{
		"resource": {"attributes": [
			{"key": "service.name", "value": {"stringValue": "shop"}}, {"key": "service.namespace", "value": {"stringValue": "eu"}},
			{"key": "service.instance.id", "value": {"stringValue": "1"}}, {"key": "host.name", "value": {"stringValue": "h"}}]},
		"scopeMetrics": [{"metrics": [{"name": "http.request", "unit": "ms", "sum": {"isMonotonic": true, "aggregationTemporality": 2,
			"dataPoints": [{"asInt": "7", "timeUnixNano": "5000000000", "attributes": [{"key": "http.route", "value": {"stringValue": "/"}}]}]}}]}]}]}`)
	var got []string
	for _, p := range samples.Points() {
		got = append(got, fmt.Sprintf("%s %v", p.Series, p.V))
	}
	slices.Sort(got)
	want := []string{
		`{__name__="http_request_milliseconds_total", http_route="/", instance="1", job="eu/shop"} 7`,
		`{__name__="target_info", host_name="h", instance="1", job="eu/shop"} 1`,
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q; want %q", got, want)
	}
	postJSON(t, a[0], "logs", `{"resourceLogs": [{"resource": {"attributes": [{"key": "service.name", "value": {"stringValue": "shop"}}]},
		"scopeLogs": [{"logRecords": [{"severityNumber": 9, "body": {"stringValue": "sold"}}]}]}]}`)
	if line, want := <-lines, `{exporter="OTLP", job="shop", level="INFO"} {"body":"sold","resources":{"service.name":"shop"}}`; line != want {
		t.Errorf("got %s; want %s", line, want)
	}
}

// sinksExport are the exports of test.sinks.
type sinksExport struct {
	Samples args.Receiver `alloy:"samples,attr"`
	Lines   loki.Receiver `alloy:"lines,attr"`
}

// A channelSink sends lines with their labels on the channel.
type channelSink chan string

func (s channelSink) Append(_ context.Context, list []logs.Entry) error {
	for _, e := range list {
		s <- e.Stream.Labels.String() + " " + string(e.Line)
	}
	return nil
}
