package otelcol

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/divvy-collector/divvy/base/memory"
	"github.com/divvy-collector/divvy/base/memory/memorytest"
)

func TestTraceReceiversEnforceLimits(t *testing.T) {
	b := newBackend(t)
	addrs := reserveAddrs(t, 2)
	heap := &memorytest.Heap{}
	budget := memory.NewBudget(memory.Config{Limit: 20 << 20, Heap: heap})
	startWithBudget(t, budget, b.buildConfig("", "", fmt.Sprintf(`
otelcol.receiver.zipkin "x" { endpoint = IN; max_request_body_size = "1MiB"; output { traces = OUT } }
otelcol.receiver.jaeger "x" {
	protocols { thrift_http { endpoint = %q; max_request_body_size = "1MiB" }; grpc { endpoint = %q } }
	output { traces = OUT }
}`, addrs...)))
	for _, addr := range append(addrs, b.in) {
		dialWhenListening(t, addr)
	}
	client := &http.Client{Transport: &http.Transport{}}
	defer client.CloseIdleConnections()
	f := func(url, contentType, body string, want int) {
		t.Helper()
		resp, err := client.Post(url, "application/"+contentType, strings.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		if text, _ := io.ReadAll(resp.Body); resp.StatusCode != want {
			t.Errorf("%s %.40q: got %d %q; want %d", url, body, resp.StatusCode, text, want)
		}
	}
	v1 := fmt.Sprint("http://", b.in, "/api/v1/spans")
	v2 := fmt.Sprint("http://", b.in, "/api/v2/spans")
	jaeger := fmt.Sprint("http://", addrs[0], "/api/traces")
	f(v2, "json", strings.Repeat(" ", 1<<20+1), http.StatusRequestEntityTooLarge)
	f(jaeger, "x-thrift", strings.Repeat(" ", 1<<20+1), http.StatusRequestEntityTooLarge)
	f(v2, "json", "["+strings.Repeat("{},", 100_000)+"{}]", http.StatusRequestEntityTooLarge)
	f(v2, "x-protobuf", strings.Repeat("\x0a\x00", 100_000), http.StatusRequestEntityTooLarge)
	f(v1, "json", `[{"name": ",null", "annotations": [ null]}]`, http.StatusBadRequest)
	f(v1, "x-thrift", "\x0c\x00\x00\x00\x01\x0f\x00\x06\x0c\x05\x00\x00\x00", http.StatusBadRequest)
	f(jaeger, "x-thrift", "\x0f\x00\x02\x0c\x05\x00\x00\x00", http.StatusBadRequest)

	conn, err := grpc.NewClient(addrs[1].(string), grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	postSpans := func(batch []byte, want codes.Code) {
		t.Helper()
		request := &emptypb.Empty{}
		request.ProtoReflect().SetUnknown(nestFields(batch, 1))
		if err := conn.Invoke(t.Context(), "/jaeger.api_v2.CollectorService/PostSpans", request, &emptypb.Empty{}); status.Code(err) != want {
			t.Errorf("gRPC gives %v; want %s", err, want)
		}
	}
	postSpans([]byte(strings.Repeat("\x0a\x00", 100_000)), codes.ResourceExhausted)

	span := `[{"traceId": "0102030405060708", "id": "0102030405060708", "name": "[null]", "parentId": null}]`
	f(v2, "json", "[]", http.StatusAccepted) // a new connection would wait for memory
	heap.SetLive(20 << 20)
	budget.CountFree() // small requests read the heap only now and then
	postSpans(nestFields([]byte("checkout"), 1, 3), codes.Unavailable)
	f(v2, "json", span, http.StatusServiceUnavailable)
	heap.SetLive(0)
	f(v2, "json", span, http.StatusAccepted)
	postSpans(nestFields([]byte("checkout"), 1, 3), codes.OK)
	b.awaitTexts(`"name":"[null]"`, `"name":"checkout"`)
}

func TestJaegerAgentContinuesAfterBadDatagrams(t *testing.T) {
	b := newBackend(t)
	n := startNode(t, t.TempDir(), b.buildConfig("", "", `otelcol.receiver.jaeger "x" { protocols { thrift_compact { endpoint = IN } }; output { traces = OUT } }`))
	conn, err := net.Dial("udp", b.in.(string))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	const call = "\x82\x81\x01\x09emitBatch"
	waitFor(t, func() bool {
		for _, datagram := range []string{
			"\x82\x81\x01\x0femitZipkinBatch\x19\x0c\x00", call + "\x1c\x29\xfc\x80\x80\x80\x28", call + "\x00",
			call + "\x1c\x1c\x18\x04shop\x00\x19\x1c\x16\x02\x16\x02\x16\x02\x16\x02\x18\x03pay\x25\x02\x16\x02\x16\x02\x00\x00\x00",
		} {
			io.WriteString(conn, datagram)
		}
		return len(b.list()) > 0
	}, func() string { return "nothing arrives" })
	b.awaitTexts(`"name":"pay"`, attributeJSON("service.name", "shop"))
	if n.hasMetric("divvy_component_panics_total") {
		t.Error("a datagram has caused a panic")
	}
}

func TestLineReceiversFrameAsConfigured(t *testing.T) {
	f := func(kind, arguments, stream string, want ...string) {
		t.Run(kind, func(t *testing.T) {
			b := newBackend(t)
			startNode(t, t.TempDir(), b.buildConfig("", "", fmt.Sprintf(`otelcol.receiver.%s "x" { %s; output { logs = OUT } }`, kind, arguments)))
			conn := dialWhenListening(t, b.in)
			if _, err := io.WriteString(conn, stream); err != nil {
				t.Error(err)
			}
			conn.Close()
			b.awaitTexts(want...)
		})
	}
	body := func(text string) string { return `"body":{"stringValue":"` + text + `"}` }
	long := strings.Repeat("x", 64<<10)
	f("tcplog", `listen_address = IN; one_log_per_packet = true`, "a\nb", body(`a\nb`))
	f("tcplog", `listen_address = IN; one_log_per_packet = true; max_log_size = "65536B"`, strings.Repeat(long, 100), body(long))
	f("tcplog", `listen_address = IN; add_attributes = true`, long+"\n last ", body(long), body("last"), attributeJSON("net.peer.ip", "127.0.0.1"), attributeJSON("net.transport", "IP.TCP"))
	f("tcplog", `listen_address = IN; encoding = "utf-16le"; multiline { line_start_pattern = "^a" }`, "a\x00b\x00", body("ab"))
	const message = "<34>1 2026-01-02T03:04:05Z host su - - - two\nlines"
	f("syslog", `enable_octet_counting = true; tcp { listen_address = IN }`, fmt.Sprint(len(message), " ", message), attributeJSON("message", "two\nlines"))
}

func TestReloadKeepsThePortOfEveryReceiver(t *testing.T) {
	for kind, arguments := range map[string]string{
		"tcplog": `listen_address = IN; max_log_size = "%dMiB"`, "syslog": `tcp { listen_address = IN; max_log_size = "%dMiB" }`,
		"zipkin": `endpoint = IN; max_request_body_size = "%dMiB"`, "jaeger": `protocols { grpc { endpoint = IN; max_recv_msg_size = "%dMiB" } }`,
	} {
		b := newBackend(t)
		config := func(size int) string {
			return b.buildConfig("", "", fmt.Sprintf(`otelcol.receiver.%s "x" { `+arguments+`; output { logs = OUT; traces = OUT } }`, kind, size))
		}
		n := startNode(t, t.TempDir(), config(1))
		dialWhenListening(t, b.in).Close()
		for size := range 20 {
			n.load(config(size + 2))
			for range 10 {
				conn, err := net.Dial("tcp", b.in.(string))
				if err != nil {
					t.Fatalf("%s: %v", kind, err)
				}
				conn.Close()
			}
		}
	}
}

func TestAnInvalidItemOfOTLPInJSONAffectsOnlyItself(t *testing.T) {
	b := newBackend(t)
	startNode(t, t.TempDir(), b.buildConfig("", "", `otelcol.receiver.otlp "x" { http { endpoint = IN }; output { traces = OUT } }`))
	postJSON(t, b.in, "traces", "{}")

	body := `{"resourceSpans": [{"scopeSpans": [{"spans": [{"name": "first"}, {"traceId": "x"}, {"name": "last"}]}]}]}`
	resp, err := http.Post(fmt.Sprint("http://", b.in, "/v1/traces"), "application/json", strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()

	text, _ := io.ReadAll(resp.Body)
	if resp.StatusCode != http.StatusOK || !strings.Contains(string(text), `"rejectedSpans":"1"`) {
		t.Errorf("got %s: %s", resp.Status, text)
	}
	b.awaitTexts(`"name":"first"`, `"name":"last"`)
}

func TestReloadKeepsAConnectionWithinALine(t *testing.T) {
	b := newBackend(t)
	config := func(size int) string {
		const receiver = `otelcol.receiver.tcplog "x" { listen_address = IN; max_log_size = "%dMiB"; output { logs = OUT } }`
		return b.buildConfig("", "", fmt.Sprintf(receiver, size))
	}
	n := startNode(t, t.TempDir(), config(1))
	conn := dialWhenListening(t, b.in)
	defer conn.Close()

	io.WriteString(conn, "before\nacr")
	b.awaitTexts(`"before"`)
	n.load(config(2))
	io.WriteString(conn, "oss\nafter\n")
	b.awaitTexts(`"across"`, `"after"`)
}
