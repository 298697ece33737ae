package loki

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"reflect"
	"strings"
	"testing"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/components/loki/lokitest"
	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry/status"
	"github.com/divvy-collector/divvy/testkit/testnet"
)

// Lines pushed to loki.source.api pass through loki.relabel to a sink and loki.echo, and are
// counted. The source can also use the rules that loki.relabel exports.
func TestLinesPassFromAPIThroughRules(t *testing.T) {
	lokitest.CheckGoroutineLeaks(t)
	sink := &lokitest.TextSink{}
	echo := lokitest.StartComponent(t, Echo(), ``, nil)
	rules := lokitest.StartComponent(t, Relabel(), `forward_to = [out, echo]
rule {
	source_labels = ["app"]
	regex = "test"
	action = "drop"
}
rule {
	target_label = "via"
	replacement = "divvy"
}`, map[string]any{"out": Receiver{Sink: sink}, "echo": echo.Exports.(echoExports).Receiver})
	port, exported := testnet.ReservePort(t), rules.Exports.(relabelExports)
	body := fmt.Sprintf("forward_to = [rules]\nhttp {\n listen_address = \"127.0.0.1\"\n listen_port = %d\n}\n", port)
	vars := map[string]any{"rules": exported.Receiver, "lent": exported.Rules}
	in := lokitest.StartComponent(t, SourceAPI(), body, vars).AwaitHealthy()
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	push := func(app string) {
		t.Helper()
		text := fmt.Sprintf(`{"streams":[{"stream":{"app":%q},"values":[["1","x"]]}]}`, app)
		resp, err := client.Post(fmt.Sprintf("http://127.0.0.1:%d/loki/api/v1/push", port), "application/json", strings.NewReader(text))
		if err != nil {
			t.Fatal(err)
		}
		_ = resp.Body.Close()
		if resp.StatusCode != http.StatusNoContent {
			t.Errorf("status %d", resp.StatusCode)
		}
	}
	push("shop")
	push("test")
	if got := sink.Lines(); len(got) != 1 || got[0] != `{app="shop", via="divvy"} x` {
		t.Errorf("got %q", got)
	}
	if l, _ := rules.Running.As[component.LossReporter](); !reflect.DeepEqual(l.Losses(), []status.Loss{{Reason: "rules", Count: 1, Wanted: true}}) {
		t.Errorf("losses are %+v", l.Losses())
	}
	if r, _ := in.Running.As[component.Reader](); !reflect.DeepEqual(r.Sources(), []status.Source{{Name: fmt.Sprintf("http 127.0.0.1:%d", port), Open: true, Lines: 2}}) {
		t.Errorf("sources are %+v", r.Sources())
	}
	if !rules.HasMetric("loki_relabel_entries_dropped 1") || !in.HasMetric("loki_source_api_entries_written 2") ||
		!in.HasMetric(`loki_source_api_request_duration_seconds_count{method="POST",route="loki_api_v1_push",status_code="204",ws="false"} 2`) {
		t.Error("lines are not counted")
	}
	in.Update(body+"max_send_message_size = 1000\nrelabel_rules = lent\nlabels = {b = \"c\"}", vars)
	push("test")
	push("shop")
	if got := sink.Lines(); len(got) != 2 || got[1] != `{app="shop", b="c", via="divvy"} x` || !in.HasMetric(`loki_source_api_entries_dropped_total{reason="rules"} 1`) {
		t.Errorf("got %q", got)
	}
}

// Lines get the labels of the matching target, even if it is discovered later.
func TestLinesAreEnriched(t *testing.T) {
	lokitest.CheckGoroutineLeaks(t)
	sink := &lokitest.TextSink{}
	vars := map[string]any{"out": Receiver{Sink: sink}}
	body := func(more string) string {
		return "forward_to = [out]\ntarget_match_label = \"ip\"\nlogs_match_label = \"host\"\ntargets = [" + more + "]"
	}
	c := lokitest.StartComponent(t, Enrich(), body(""), vars)
	receiver := c.Exports.(enrichExports).Receiver.Sink
	line := logs.Entry{Stream: &logs.Stream{Labels: labels.FromStrings("host", "a")}, Line: []byte("x")}
	for _, targets := range []string{"", `{"ip" = "a", "rack" = "r1"}`} {
		c.Update(body(targets), vars)
		if err := receiver.Append(t.Context(), []logs.Entry{line}); err != nil {
			t.Fatal(err)
		}
	}
	if got := sink.Lines(); len(got) != 2 || got[0] != `{host="a"} x` || got[1] != `{host="a", ip="a", rack="r1"} x` {
		t.Errorf("got %q", got)
	}
}

// The error for an invalid configuration states the reason.
func TestInvalidArgumentsAreRejected(t *testing.T) {
	f := func(kind component.Kind, body, want string) {
		t.Helper()
		if _, err := lokitest.DecodeArguments(t, kind, body, nil); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %q gives %v; want %q", kind.Name, body, err, want)
		}
	}
	f(Relabel(), "forward_to = []\nmax_cache_size = 0", "max_cache_size")
	f(Enrich(), "forward_to = []\ntargets = []", "set target_match_label")
	f(Enrich(), "forward_to = []\ntargets = []\ntarget_to_log_match = {a = \"\"}", "must not be empty")
	f(SourceAPI(), "forward_to = []\ngraceful_shutdown_timeout = \"-1s\"", "graceful_shutdown_timeout")
	f(SourceAPI(), "forward_to = []\nmax_send_message_size = \"ten\"", "is not a size")
	f(SourceAPI(), "forward_to = []\nmax_send_message_size = \"-1MiB\"", "is not a size")
	f(SourceAPI(), "forward_to = []\nlabels = {\"a.b\" = \"c\"}", `the name "a.b"`)
	f(SourceAPI(), "forward_to = []\nhttp { listen_port = 70000 }", "listen_port")
	syslog := func(body, want string) {
		t.Helper()
		f(SourceSyslog(), "forward_to = []\nlistener {\n"+body+"\n}", want)
	}
	syslog(`address = "514"`, "must be host:port")
	syslog("address = \":514\"\nprotocol = \"sctp\"", "use tcp or udp")
	syslog("address = \":514\"\nsyslog_format = \"cef\"", "use rfc5424, rfc3164 or raw")
	syslog("address = \":514\"\nsyslog_format = \"raw\"\nuse_incoming_timestamp = true", "have no effect with syslog_format raw")
	syslog("address = \":514\"\nraw_format_options { }", "raw_format_options has no effect")
	syslog("address = \":514\"\nrfc3164_cisco_components {\n hostname = true\n}", "has no effect with syslog_format rfc5424")
	syslog("address = \":514\"\nsyslog_format = \"rfc3164\"\nrfc3164_cisco_components { }", "at least one option")
	syslog("address = \":514\"\nmax_message_length = -1", "max_message_length must be from 1")
	syslog("address = \":514\"\ntls_config {\n ca_pem = \"x\"\n}", "needs a certificate and its key")
}

// An endless request is rejected, and a stalled request does not block other clients.
func TestBadClientsDoNotAffectOthers(t *testing.T) {
	lokitest.CheckGoroutineLeaks(t)
	sink, port := &lokitest.TextSink{}, testnet.ReservePort(t)
	lokitest.StartComponent(t, SourceAPI(), fmt.Sprintf(`forward_to = [out]
graceful_shutdown_timeout = "10ms"
max_send_message_size = "1MiB"
http {
	listen_address = "127.0.0.1"
	listen_port = %d
}`, port), map[string]any{"out": Receiver{Sink: sink}}).AwaitHealthy()
	hanging, err := net.Dial("tcp", fmt.Sprintf("127.0.0.1:%d", port))
	if err != nil {
		t.Fatal(err)
	}
	defer hanging.Close()
	if _, err := hanging.Write([]byte("POST /api/v1/raw HTTP/1.1\r\nHost: a\r\nContent-Length: 1000000\r\n\r\nhalf a li")); err != nil {
		t.Fatal(err)
	}
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	url := fmt.Sprintf("http://127.0.0.1:%d/api/v1/raw", port)
	if resp, err := client.Post(url, "text/plain", endlessReader{}); err == nil { // the connection may be closed first
		_ = resp.Body.Close()
		if resp.StatusCode != http.StatusRequestEntityTooLarge {
			t.Errorf("status %d for an endless body", resp.StatusCode)
		}
	}
	resp, err := client.Post(url, "text/plain", strings.NewReader("x"))
	if err != nil {
		t.Fatal(err)
	}
	_ = resp.Body.Close()
	if got := sink.Lines(); resp.StatusCode != http.StatusNoContent || len(got) != 1 {
		t.Errorf("status %d, got %q", resp.StatusCode, got)
	}
}

type endlessReader struct{}

func (endlessReader) Read(b []byte) (int, error) { return len(b), nil }

// A blockingSink blocks Append until release is closed.
type blockingSink struct {
	lokitest.TextSink
	entered, release chan struct{}
}

func (s *blockingSink) Append(ctx context.Context, list []logs.Entry) error {
	close(s.entered)
	<-s.release
	return s.TextSink.Append(ctx, list)
}

// Stopping waits for requests in progress, so that their lines are acknowledged.
func TestStopFinishesRequestsInProgress(t *testing.T) {
	lokitest.CheckGoroutineLeaks(t)
	sink, port := &blockingSink{entered: make(chan struct{}), release: make(chan struct{})}, testnet.ReservePort(t)
	c := lokitest.StartComponent(t, SourceAPI(), fmt.Sprintf("forward_to = [out]\nhttp {\n listen_address = \"127.0.0.1\"\n listen_port = %d\n}", port),
		map[string]any{"out": Receiver{Sink: sink}}).AwaitHealthy()
	status := make(chan int, 1)
	go func() {
		client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
		resp, err := client.Post(fmt.Sprintf("http://127.0.0.1:%d/loki/api/v1/raw", port), "text/plain", strings.NewReader("x"))
		if err != nil {
			status <- 0
			return
		}
		_ = resp.Body.Close()
		status <- resp.StatusCode
	}()
	<-sink.entered
	reader, _ := c.Running.As[component.Reader]()
	if s := reader.Sources(); len(s) != 1 || s[0].Lag == 0 || s[0].Lines != 0 || !s[0].Open {
		t.Errorf("while a request waits, the source is %+v", s)
	}
	stopped := make(chan struct{})
	go func() { c.Stop(); close(stopped) }()
	lokitest.WaitFor(t, "the listener is closed", func() bool {
		conn, err := net.Dial("tcp", fmt.Sprintf("127.0.0.1:%d", port))
		if err == nil {
			_ = conn.Close()
		}
		return err != nil
	})
	close(sink.release)
	if got := <-status; got != http.StatusNoContent || len(sink.Lines()) != 1 {
		t.Errorf("status %d, got %q", got, sink.Lines())
	}
	<-stopped
}

// The zeros that "alloy convert" writes for Promtail configurations select the defaults.
func TestConvertedZerosAreDefaults(t *testing.T) {
	a, err := lokitest.DecodeArguments(t, SourceAPI(), "forward_to = []\nmax_send_message_size = \"0B\"\ngraceful_shutdown_timeout = \"0s\"", nil)
	if err != nil || a.(apiArguments).MaxMessage != defaultMaxBodyBytes {
		t.Errorf("%v, %v", a, err)
	}
	s, err := lokitest.DecodeArguments(t, SourceSyslog(), "forward_to = []\nlistener {\naddress = \":514\"\nmax_message_length = 0\nudp_queue_size = 0\nudp_host_cache_size = 0\n}", nil)
	if err != nil || s.(syslogArguments).Listeners[0].MaxMessage != defaultMessageLength {
		t.Errorf("%v, %v", s, err)
	}
}
