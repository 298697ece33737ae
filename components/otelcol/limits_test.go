package otelcol

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/divvy-collector/divvy/base/memory"
	"github.com/divvy-collector/divvy/base/memory/memorytest"
	"github.com/divvy-collector/divvy/otel/wire"
)

// nestFields puts content into nested fields, the outermost first.
func nestFields(content []byte, path ...protowire.Number) []byte {
	for _, p := range slices.Backward(path) {
		content = protowire.AppendBytes(protowire.AppendTag(nil, p, protowire.BytesType), content)
	}
	return content
}

func dialWhenListening(t *testing.T, addr any) (conn net.Conn) {
	var err error
	waitFor(t, func() bool { conn, err = net.Dial("tcp", addr.(string)); return err == nil }, func() string { return err.Error() })
	t.Cleanup(func() { conn.Close() })
	return conn
}

func TestOTLPReceiverEnforcesLimits(t *testing.T) {
	b := newBackend(t)
	overGRPC := reserveAddrs(t, 1)[0]
	heap := &memorytest.Heap{}
	startWithBudget(t, memory.NewBudget(memory.Config{Limit: 20 << 20, Heap: heap}),
		b.buildConfig("", "", fmt.Sprintf(`otelcol.receiver.otlp "x" { http { endpoint = IN }; grpc { endpoint = %q }; output { logs = OUT } }`, overGRPC)))
	dialWhenListening(t, b.in)
	conn, err := grpc.NewClient(overGRPC.(string), grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	post := func(contentType string, body []byte, want int) {
		t.Helper()
		resp, err := client.Post(fmt.Sprint("http://", b.in, "/v1/logs"), contentType, bytes.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		if text, _ := io.ReadAll(resp.Body); resp.StatusCode != want {
			t.Errorf("got %d %q; want %d", resp.StatusCode, text, want)
		}
	}
	f := func(body []byte, wantHTTP int, wantGRPC codes.Code) {
		t.Helper()
		post("application/x-protobuf", body, wantHTTP)
		request := &emptypb.Empty{}
		request.ProtoReflect().SetUnknown(body)
		if err := conn.Invoke(t.Context(), wire.Logs.Method(), request, &emptypb.Empty{}); status.Code(err) != wantGRPC {
			t.Errorf("gRPC gives %v; want %s", err, wantGRPC)
		}
	}
	var deep []byte
	for range 1000 {
		deep = nestFields(deep, 5, 1)
	}
	f(nestFields(deep, 1, 2, 2, 5), http.StatusBadRequest, codes.InvalidArgument)
	post("application/json", []byte(strings.Repeat(`{"a":`, 1000)), http.StatusBadRequest)
	f(nestFields(bytes.Repeat(nestFields(nil, 2), 100_000), 1, 2), http.StatusRequestEntityTooLarge, codes.ResourceExhausted)

	valid := nestFields(bytes.Repeat([]byte{'x'}, 300_000), 1, 2, 2, 5, 1)
	heap.SetLive(20 << 20)
	f(valid, http.StatusServiceUnavailable, codes.Unavailable)
	heap.SetLive(0)
	f(valid, http.StatusOK, codes.OK)
}

func TestFluentReceiverSurvivesAFalseCountAndAcknowledges(t *testing.T) {
	b := newBackend(t)
	startNode(t, t.TempDir(), b.buildConfig("", "", `otelcol.receiver.fluentforward "x" { endpoint = IN; output { logs = OUT } }`))
	exchange := func(conn net.Conn, message string, want string) {
		t.Helper()
		io.WriteString(conn, message)
		got := make([]byte, max(1, len(want)))
		if n, err := io.ReadFull(conn, got); string(got[:n]) != want {
			t.Errorf("%q: got %q, %v; want %q", message, got[:n], err, want)
		}
	}
	exchange(dialWhenListening(t, b.in), "\x92\xa1t\xdd\xff\xff\xff\xff", "")
	exchange(dialWhenListening(t, b.in), "\x94\xa3app\x01\x81\xa3log\xa5hello\x81\xa5chunk\xa2id", "\x81\xa3ack\xa2id")
	b.awaitTexts(`"body":{"stringValue":"hello"}`, attributeJSON("fluent.tag", "app"))
}

func TestGiantAttributeFailsOnlyItsRequest(t *testing.T) {
	addr := reserveAddrs(t, 1)[0]
	startNode(t, t.TempDir(), fmt.Sprintf(`otelcol.receiver.otlp "x" {
		http { endpoint = %q }
		output { metrics = [otelcol.exporter.prometheus.p.input] }
	}
	otelcol.exporter.prometheus "p" { forward_to = [] }`, addr))
	dialWhenListening(t, addr)
	point := append(nestFields(append(nestFields([]byte("k"), 1), nestFields(bytes.Repeat([]byte{'x'}, 17<<20), 2, 1)...), 7), 0x21, 0, 0, 0, 0, 0, 0, 0, 0)
	body := nestFields(append(nestFields([]byte("m"), 1), nestFields(point, 5, 1)...), 1, 2, 2)
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	resp, err := client.Post(fmt.Sprint("http://", addr, "/v1/metrics"), "application/x-protobuf", bytes.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if text, _ := io.ReadAll(resp.Body); resp.StatusCode != http.StatusInternalServerError || !bytes.Contains(text, []byte("too long")) {
		t.Errorf("got %d %.200q; want a permanent error", resp.StatusCode, text)
	}
}

func TestCopiesForSeveralOutputsAreCharged(t *testing.T) {
	const two, decoded = "[otelcol.exporter.otlphttp.x.input, otelcol.processor.batch.x.input]", "[otelcol.processor.transform.x.input]"
	f := func(outputs string, live int64, want int) {
		t.Helper()
		b, heap := newBackend(t), &memorytest.Heap{}
		heap.SetLive(live)
		startWithBudget(t, memory.NewBudget(memory.Config{Limit: 20 << 20, Heap: heap}), b.buildConfig("", "", `otelcol.processor.batch "x" { output { logs = OUT } }
			otelcol.processor.transform "x" { output { logs = `+two+` } }
			otelcol.receiver.otlp "x" { http { endpoint = IN }; output { logs = `+outputs+` } }`))
		dialWhenListening(t, b.in)
		client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
		body := nestFields(bytes.Repeat([]byte{'x'}, 1<<20), 1, 2, 2, 5, 1) // it reserves 3 MiB
		resp, err := client.Post(fmt.Sprint("http://", b.in, "/v1/logs"), "application/x-protobuf", bytes.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		resp.Body.Close()
		if resp.StatusCode != want {
			t.Errorf("%s beside %d bytes: got %d; want %d", outputs, live, resp.StatusCode, want)
		}
	}
	f("OUT", 11<<20, http.StatusOK)
	f(two, 11<<20, http.StatusOK) // both share the encoded request
	f(decoded, 11<<20, http.StatusServiceUnavailable)
	f(decoded, 9<<20, http.StatusOK)
}

func TestCopiesOfAResourceAreCharged(t *testing.T) {
	f := func(signal, kind, arguments, item string) {
		t.Run(kind, func(t *testing.T) {
			b := newBackend(t)
			startWithBudget(t, memory.NewBudget(memory.Config{Limit: 20 << 20, Heap: &memorytest.Heap{}}), b.buildConfig("", "", fmt.Sprintf(
				`otelcol.%s "x" { %s }; otelcol.receiver.otlp "x" { http { endpoint = IN }; output { %s = [otelcol.%[1]s.x.input] } }`, kind, arguments, signal)))
			dialWhenListening(t, b.in)
			names := map[string][]any{"traces": {"Spans", "spans"}, "logs": {"Logs", "logRecords"}, "metrics": {"Metrics", "metrics"}}[signal]
			for count, want := range map[int]int{10: http.StatusOK, 1000: http.StatusRequestEntityTooLarge} {
				var items []string
				for i := range count {
					items = append(items, strings.ReplaceAll(item, "#", fmt.Sprintf("%032x", i+1)))
				}
				body := fmt.Sprintf(`{"resource%[1]s": [{"resource": {"attributes": [%[3]s]}, "scope%[1]s": [{%[2]q: [%[4]s]}]}]}`,
					names[0], names[1], attributeJSON("a", strings.Repeat("x", 20_000)), strings.Join(items, ","))
				client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
				resp, err := client.Post(fmt.Sprint("http://", b.in, "/v1/", signal), "application/json", strings.NewReader(body))
				if err != nil {
					t.Fatal(err)
				}
				resp.Body.Close()
				if resp.StatusCode != want {
					t.Errorf("%d items: got %d; want %d", count, resp.StatusCode, want)
				}
			}
		})
	}
	attributes := `"attributes": [` + attributeJSON("k", "#") + `]`
	f("logs", "exporter.loki", "forward_to = []", "{}")
	f("metrics", "exporter.prometheus", "resource_to_telemetry_conversion = true; forward_to = []", `{"name": "m", "gauge": {"dataPoints": [{"asInt": "1", `+attributes+`}]}}`)
	f("logs", "processor.groupbyattrs", `keys = ["k"]; output { logs = OUT }`, "{"+attributes+"}")
	f("traces", "processor.tail_sampling", `policy { name = "a"; type = "always_sample" }; output { traces = OUT }`, `{"traceId": "#"}`)
}
