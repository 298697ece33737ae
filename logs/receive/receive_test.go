package receive

import (
	"bytes"
	"compress/flate"
	"compress/gzip"
	"compress/zlib"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/golang/snappy"
	"github.com/google/go-cmp/cmp"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"
	promrelabel "github.com/prometheus/prometheus/model/relabel"

	"github.com/divvy-collector/divvy/base/memory"
	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/telemetry/live"
)

// A recorder stores the lines that it receives as text, and their timestamps.
type recorder struct {
	mu    sync.Mutex
	got   []string
	times []int64
	fail  error
}

func (r *recorder) Append(_ context.Context, list []logs.Entry) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, e := range list {
		text := fmt.Sprintf("%s %s", e.Stream.Labels, e.Line)
		if !e.Meta.IsEmpty() {
			text += " " + e.Meta.String()
		}
		r.got = append(r.got, text)
		r.times = append(r.times, e.Time)
	}
	return r.fail
}

// header returns a header with the pairs.
func header(pairs ...string) http.Header {
	h := http.Header{}
	for i := 0; i < len(pairs); i += 2 {
		h.Set(pairs[i], pairs[i+1])
	}
	return h
}

// post sends a body and returns the status and body of the response.
func post(t testing.TB, r http.Handler, path string, h http.Header, body []byte) (int, string) {
	t.Helper()
	req := httptest.NewRequest(http.MethodPost, path, bytes.NewReader(body))
	req.Header = h
	w := httptest.NewRecorder()
	r.ServeHTTP(w, req)
	return w.Code, strings.TrimSpace(w.Body.String())
}

// compress returns b compressed by a writer from newWriter.
func compress(t testing.TB, b []byte, newWriter func(io.Writer) io.WriteCloser) []byte {
	t.Helper()
	var out bytes.Buffer
	w := newWriter(&out)
	if _, err := w.Write(b); err != nil {
		t.Fatal(err)
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	return out.Bytes()
}

func gzipped(w io.Writer) io.WriteCloser { return gzip.NewWriter(w) }
func zlibbed(w io.Writer) io.WriteCloser { return zlib.NewWriter(w) }
func deflated(w io.Writer) io.WriteCloser {
	z, _ := flate.NewWriter(w, flate.DefaultCompression)
	return z
}

// testVector is the message {a="b"}, 1 s and 2 ns, "x", k=v.
func testVector(t testing.TB) []byte {
	b, err := hex.DecodeString("0a1c0a077b613d2262227d12110a0408011002120178" + "1a060a016b120176")
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// The documented requests of common senders are accepted, with their timestamps.
func TestCommonSendersAreAccepted(t *testing.T) {
	const (
		fluentBit = `{"streams":[{"stream":{"job":"fluent-bit","host":"a"},"values":[["1700000000000000001","{\"log\":\"h\u0069\\n\",\"stream\":\"stderr\"}"],["1700000000000000002","key=\"v\"",{"pod":"p-1"}]]}]}`
		vectorLog = `{"streams":[{"stream":{"source":"vector"},"values":[["1700000000000000001","\ud83d\ude00 é\t/"]]},{"stream":{"source":"b"},"values":[["1700000000000000002","",{}]]}]}`
		curl      = "{\"streams\": [{ \"values\": [ [ \"1700000000000000001\", \"fizzbuzz\" ] ],\n \"stream\": { \"foo\": \"bar2\" } }]}\n"
	)
	f := func(name, path string, h http.Header, body []byte, want ...string) {
		t.Helper()
		next := &recorder{}
		r := New(Config{Next: next, MaxBytes: 1 << 20, IncomingTime: true})
		if code, text := post(t, r, path, h, body); code != http.StatusNoContent || text != "" {
			t.Errorf("%s: status %d: %s", name, code, text)
		}
		if diff := cmp.Diff(want, next.got); diff != "" {
			t.Errorf("%s: %s", name, diff)
		}
		for i, at := range next.times {
			if at != 1_000_000_002 && at != 1_700_000_000_000_000_001+int64(i) {
				t.Errorf("%s: line %d has the time %d", name, i, at)
			}
		}
	}
	json, proto := header("Content-Type", "application/json"), header("Content-Type", "application/x-protobuf")
	one := `{a="b"} x {k="v"}`
	block := snappy.Encode(nil, testVector(t))
	f("Promtail", PathPush, proto, block, one)
	f("Alloy", "/api/v1/push", header("Content-Type", "application/x-protobuf", "X-Scope-OrgID", "7"), block, `{__tenant_id__="7", a="b"} x {k="v"}`)
	f("Vector", PathPush, header("Content-Type", "application/x-protobuf", "Content-Encoding", "snappy"), block, one)
	f("no type", PathPush, header(), block, one)
	f("protobuf in gzip", PathPush, header("Content-Type", "application/x-protobuf", "Content-Encoding", "gzip"), compress(t, block, gzipped), one)

	lines := []string{`{host="a", job="fluent-bit"} {"log":"hi\n","stream":"stderr"}`, `{host="a", job="fluent-bit"} key="v" {pod="p-1"}`}
	f("Fluent Bit", PathPush, json, []byte(fluentBit), lines...)
	for _, kind := range []struct {
		name string
		pack func(io.Writer) io.WriteCloser
	}{{"gzip", gzipped}, {"deflate", zlibbed}, {"deflate", deflated}} {
		f("Fluent Bit, "+kind.name, PathPush, header("Content-Type", "application/json; charset=utf-8", "Content-Encoding", kind.name), compress(t, []byte(fluentBit), kind.pack), lines...)
	}
	f("Vector as JSON", PathPush, json, []byte(vectorLog), "{source=\"vector\"} 😀 é\t/", `{source="b"} `)
	f("curl", PathPush, header("Content-Type", "application/x-www-form-urlencoded"), []byte(curl), `{foo="bar2"} fizzbuzz`)
	f("two objects", PathPush, json, []byte(curl+strings.ReplaceAll(curl, "001", "002")), `{foo="bar2"} fizzbuzz`, `{foo="bar2"} fizzbuzz`)
	f("nothing", PathPush, json, []byte(`{"streams":[]}`))
	f("null", PathPush, json, []byte(`{"streams":[{"stream":{"a":"b"},"values":null}]}`))
}

// Only invalid streams and lines are rejected, and the response lists them.
func TestOnlyInvalidLinesAreRejected(t *testing.T) {
	f := func(body, want string, lines ...string) {
		t.Helper()
		next := &recorder{}
		code, text := post(t, New(Config{Next: next, MaxBytes: 1 << 20, IncomingTime: true}), PathPush, header("Content-Type", "application/json"), []byte(body))
		if code != http.StatusBadRequest || !strings.Contains(text, want) {
			t.Errorf("%s: status %d: %s; want %s", body, code, text, want)
		}
		if diff := cmp.Diff(lines, next.got); diff != "" {
			t.Errorf("%s: %s", body, diff)
		}
	}
	const good = `{"stream":{"a":"b"},"values":[["1","x"],["2","y"]]}`
	both := []string{`{a="b"} x`, `{a="b"} y`}
	f(`{"streams":[{"stream":{"":"c"},"values":[["1","lost"]]},`+good+`]}`, `rejected 1 lines, accepted 2: labels {""="c"}: a label has no name`, both...)
	f(`{"streams":[{"stream":{},"values":[["1","lost"]]},`+good+`]}`, `a stream needs one label`, both...)
	f(`{"streams":[{"values":[["1","lost"]]},`+good+`]}`, `a stream needs one label`, both...)
	f(`{"streams":[{"stream":{"a":["b"]},"values":[["1","lost"]]},`+good+`]}`, `the value of "a" is not a string`, both...)
	f(`{"streams":[{"stream":{"a":"b"},"values":[["1","x"],["yesterday","lost"],["2"],["2","y"]]}]}`, `rejected 2 lines, accepted 2: the time "yesterday" is not in nanoseconds; a line is not`, both...)
	f(`{"streams":[`+good+`,{"stream":{"a":"b"},"values":[["3","lo`, `read JSON at byte 102: the text ends too early; accepted 2 lines before that`, both...)
	f(`{"stream":{"a":"b"}}`, `an object without "streams"`)
	f(``, `ends too early`)
	f(`[1]`, `invalid JSON`)
	many := strings.Repeat(`{"stream":{"":"c"},"values":[["1","lost"]]},`, 20)
	f(`{"streams":[`+many+good+`]}`, `; and 10 more`, both...)
}

// Label names such as OpenTelemetry's are accepted unchanged, quoted or not.
func TestAnyLabelNameIsAccepted(t *testing.T) {
	next := &recorder{}
	r := New(Config{Next: next, MaxBytes: 1 << 20, IncomingTime: true})
	asJSON := `{"streams":[{"stream":{"service.name":"shop","k8s-pod":"p"},"values":[["1","x"]]}]}`
	if code, text := post(t, r, PathPush, header("Content-Type", "application/json"), []byte(asJSON)); code != http.StatusNoContent {
		t.Errorf("status %d: %s", code, text)
	}
	for _, text := range []string{`{service.name="shop", k8s-pod="p"}`, `{"service.name"="shop", "k8s-pod"="p"}`} {
		stream := append([]byte{1<<3 | 2, byte(len(text))}, text...)
		stream = append(stream, 2<<3|2, 3, 2<<3|2, 1, 'x')
		raw := append([]byte{1<<3 | 2, byte(len(stream))}, stream...)
		if code, text := post(t, r, PathPush, header("Content-Type", "application/x-protobuf"), snappy.Encode(nil, raw)); code != http.StatusNoContent {
			t.Errorf("status %d: %s", code, text)
		}
	}
	want := `{"k8s-pod"="p", "service.name"="shop"} x`
	if diff := cmp.Diff([]string{want, want, want}, next.got); diff != "" {
		t.Error(diff)
	}
}

// A sink error makes the sender retry.
func TestSinkErrorReturns503(t *testing.T) {
	next := &recorder{fail: errors.New("disk full")}
	r := New(Config{Next: next, MaxBytes: 1 << 20})
	h := header("Content-Type", "application/json")
	body := []byte(`{"streams":[{"stream":{"a":"b"},"values":[["1","x"]]}]}`)
	if code, text := post(t, r, PathPush, h, body); code != http.StatusServiceUnavailable || !strings.Contains(text, "disk full") {
		t.Errorf("status %d: %s", code, text)
	}
	if code, _ := post(t, r, PathPush, header(), snappy.Encode(nil, testVector(t))); code != http.StatusServiceUnavailable {
		t.Errorf("status %d", code)
	}
}

// The compressed, decompressed and total sizes of bodies are limited.
func TestBodiesAreBounded(t *testing.T) {
	next := &recorder{}
	r := New(Config{Next: next, MaxBytes: 1000})
	f := func(name string, h http.Header, body []byte, want int) {
		t.Helper()
		if code, text := post(t, r, PathPush, h, body); code != want {
			t.Errorf("%s: status %d: %s; want %d", name, code, text, want)
		}
	}
	long := bytes.Repeat([]byte(" "), 1001)
	f("long", header("Content-Type", "application/json"), long, http.StatusRequestEntityTooLarge)
	f("long when decompressed", header("Content-Type", "application/json", "Content-Encoding", "gzip"), compress(t, long, gzipped), http.StatusRequestEntityTooLarge)
	f("long when decompressed", header("Content-Type", "application/x-protobuf"), snappy.Encode(nil, long), http.StatusRequestEntityTooLarge)
	f("false length prefix", header("Content-Type", "application/x-protobuf"), []byte{0x80, 0x07, 0}, http.StatusBadRequest)
	f("unknown encoding", header("Content-Encoding", "br"), nil, http.StatusUnsupportedMediaType)
	f("no gzip", header("Content-Encoding", "gzip"), []byte("{}"), http.StatusBadRequest)
	f("no Snappy", header("Content-Type", "application/x-protobuf"), []byte("hello"), http.StatusBadRequest)
	f("no protobuf", header("Content-Type", "application/x-protobuf"), snappy.Encode(nil, []byte("hello")), http.StatusBadRequest)

	r = New(Config{Next: next, MaxBytes: 1 << 20})
	full := &bodyBuffer{pool: &r.bodies, max: 1000, reserved: new(memory.Reservation)}
	if err := full.grow(maxPoolBodies * maxReusedBytes); err != nil {
		t.Fatal(err)
	}
	f("no room", header("Content-Type", "application/json"), make([]byte, 100_000), http.StatusServiceUnavailable)
	full.free()
	f("room again", header("Content-Type", "application/json"), []byte(`{"streams":[]}`), http.StatusNoContent)
	if n := r.bodies.used.Load(); n != 0 {
		t.Errorf("%d bytes are not released", n)
	}
}

// Without IncomingTime every line gets a unique timestamp, because receivers deduplicate identical
// lines.
func TestArrivalTimestampsAreUnique(t *testing.T) {
	next := &recorder{}
	r := New(Config{Next: next, MaxBytes: 1 << 20})
	begin := time.Now().UnixNano()
	for range 3 {
		post(t, r, PathPush, header("Content-Type", "application/json"), []byte(`{"streams":[{"stream":{"a":"b"},"values":[["1","x"],["1","x"],["soon","x"]]}]}`))
	}
	if len(next.times) != 9 || next.times[1] != next.times[0]+1 || next.times[0] < begin {
		t.Errorf("got %d", next.times)
	}
	for i, at := range next.times[1:] {
		if at <= next.times[i] {
			t.Errorf("line %d is not later than the one before", i+1)
		}
	}
}

// Raw lines get the fixed labels but no relabelling. Pushed lines get both, and keep no internal
// label except the tenant.
func TestLabelsOfLines(t *testing.T) {
	next := &recorder{}
	reg := prometheus.NewRegistry()
	feed := new(live.Feed)
	w := feed.Watch(1)
	defer w.Close()
	rename, drop := promrelabel.DefaultRelabelConfig, promrelabel.DefaultRelabelConfig
	rename.SourceLabels, rename.TargetLabel = append(rename.SourceLabels, "__from"), "from"
	drop.SourceLabels = append(drop.SourceLabels, "a")
	drop.Regex = promrelabel.MustNewRegexp("no")
	drop.Action = promrelabel.Drop
	rename.NameValidationScheme, drop.NameValidationScheme = 2, 2
	r := New(Config{Next: next, MaxBytes: 1 << 20, Labels: map[string]string{"via": "divvy"}, Rules: []*promrelabel.Config{&rename, &drop}, Registry: reg, Live: feed})
	tenant := header("Content-Type", "application/json", "X-Scope-OrgID", "t")
	f := func(path, body string) {
		t.Helper()
		if code, text := post(t, r, path, tenant, []byte(body)); code != http.StatusNoContent {
			t.Errorf("status %d: %s", code, text)
		}
	}
	f("/api/v1/raw", "one\r\n\n{\"two\":2}\nthree")
	f(PathPush, `{"streams":[{"stream":{"a":"b","via":"x","__from":"c","__tenant_id__":"other"},"values":[["1","x\n"]]},{"stream":{"a":"no"},"values":[["1","y"]]}]}`)
	want := []string{
		`{__tenant_id__="t", via="divvy"} one`, `{__tenant_id__="t", via="divvy"} {"two":2}`, `{__tenant_id__="t", via="divvy"} three`,
		`{__tenant_id__="t", a="b", from="c", via="divvy"} x`,
	}
	if diff := cmp.Diff(want, next.got); diff != "" {
		t.Error(diff)
	}
	if err := testutil.GatherAndCompare(reg, strings.NewReader(`# HELP loki_source_api_entries_dropped_total Total number of log entries not forwarded: dropped by relabeling rules, or rejected for invalid labels or content.
# TYPE loki_source_api_entries_dropped_total counter
loki_source_api_entries_dropped_total{reason="entry"} 0
loki_source_api_entries_dropped_total{reason="labels"} 0
loki_source_api_entries_dropped_total{reason="rules"} 1
# HELP loki_source_api_entries_written Total number of log entries forwarded.
# TYPE loki_source_api_entries_written counter
loki_source_api_entries_written 4
`), "loki_source_api_entries_written", "loki_source_api_entries_dropped_total"); err != nil {
		t.Error(err)
	}
	if got, _ := w.Take(); len(got) != 4 || !strings.HasSuffix(got[3], want[3]) {
		t.Errorf("watchers saw %q", got)
	}
	w2 := httptest.NewRecorder()
	r.ServeHTTP(w2, httptest.NewRequest(http.MethodGet, PathReady, nil))
	if w2.Code != http.StatusOK {
		t.Errorf("not ready: %d", w2.Code)
	}
}

func TestLargeRequestIsForwardedInBatches(t *testing.T) {
	var sizes []int
	sink := sinkFunc(func(list []logs.Entry) { sizes = append(sizes, len(list)) })
	r := New(Config{Next: sink, MaxBytes: 1 << 20, Labels: map[string]string{"a": "b"}})
	post(t, r, PathRaw, header(), bytes.Repeat([]byte("x\n"), 2*maxBatchLines+1))
	if diff := cmp.Diff([]int{maxBatchLines, maxBatchLines, 1}, sizes); diff != "" {
		t.Error(diff)
	}
}

type sinkFunc func([]logs.Entry)

func (f sinkFunc) Append(_ context.Context, list []logs.Entry) error {
	f(list)
	return nil
}

func TestRepeatedRequestKeepsItsRecentTimes(t *testing.T) {
	next := &recorder{}
	r := New(Config{Next: next, MaxBytes: 1 << 20, RecentTime: true})
	now := time.Now().UnixNano()
	sent := now - int64(time.Minute)
	body := fmt.Sprintf(`{"streams":[{"stream":{"a":"b"},"values":[["%d","x"],["%[1]d","x"],["1","old"],["soon","bad"],["%d","ahead"]]}]}`,
		sent, now+int64(time.Hour))

	for range 2 {
		next.times = nil
		post(t, r, PathPush, header("Content-Type", "application/json"), []byte(body))
		if len(next.times) != 5 || next.times[0] != sent || next.times[1] != sent+1 {
			t.Fatalf("lines that were sent at %d have the times %d", sent, next.times)
		}
		for _, at := range next.times[2:] {
			if at < now || at > time.Now().UnixNano() {
				t.Errorf("%d is not the arrival time", at)
			}
		}
	}
}
