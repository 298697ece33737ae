package faro

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.opentelemetry.io/collector/client"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/logs/logsource/sourcetest"
	"github.com/divvy-collector/divvy/testkit/fuzztest"
)

const example = `{
	"meta": {"sdk": {"name": "web"}, "app": {"name": "shop"}, "session": {"id": "s1", "attributes": {"n": 7}}},
	"logs": [{"message": "a \"b\"\nkind=x", "level": "info", "timestamp": "2026-03-01T10:00:00.250Z", "trace": {"trace_id": "t1"}}],
	"exceptions": [{"type": "Error", "value": "boom", "stacktrace": {"frames": [{"function": "f", "filename": "app.js", "lineno": 1, "colno": 2}]}}],
	"measurements": [{"type": "web-vitals", "values": {"lcp": 1.5, "nan": null}}],
	"events": [{"name": "click", "attributes": {"id": "buy", "none": null}}],
	"traces": {"resourceSpans": [{"scopeSpans": [{"spans": [{"name": "GET", "spanId": "0102030405060708"}]}]}]}
}`

func newTestHandler(s Settings) (*Handler, *sourcetest.Sink) {
	source, sink := sourcetest.NewSource(nil)
	h := NewHandler(Config{Source: source, Ledger: accounting.NewLedger()})
	s.MaxBodyBytes, s.SourceMaps = 1<<20, NewSourceMaps(SourceMapConfig{Metrics: NewSourceMapMetrics(nil)})
	h.Update(s)
	return h, sink
}

func sendRequest(h *Handler, method, body string, headers ...string) *httptest.ResponseRecorder {
	w, r := httptest.NewRecorder(), httptest.NewRequest(method, "/collect", strings.NewReader(body))
	for pair := range slices.Chunk(headers, 2) {
		r.Header.Set(pair[0], pair[1])
	}
	h.ServeHTTP(w, r)
	return w
}

// newPoster returns a function that posts a body and checks the status.
func newPoster(t *testing.T, h *Handler) func(want int, body string, headers ...string) {
	return func(want int, body string, headers ...string) {
		t.Helper()
		if w := sendRequest(h, http.MethodPost, body, headers...); w.Code != want {
			t.Errorf("got %d %s; want %d", w.Code, w.Body, want)
		}
	}
}

func TestItemsBecomeLinesAndSpans(t *testing.T) {
	var got string
	h, sink := newTestHandler(Settings{
		Labels: map[string]string{"job": "web", "kind": "", "absent": ""}, IncludeMetadata: true,
		ConsumeTraces: func(ctx context.Context, d ptrace.Traces) error {
			got = fmt.Sprint(d.SpanCount(), client.FromContext(ctx).Metadata.Get("x-scope-orgid"))
			return nil
		},
	})
	newPoster(t, h)(202, example, "X-Scope-OrgID", "a")
	const sender = " sdk_name=web app_name=shop session_id=s1 session_attr_n=7 browser_mobile=false"
	sink.CheckLines(t,
		`timestamp="2026-03-01 10:00:00.25 +0000 UTC" kind=log message="a \"b\"\nkind=x" level=info traceID=t1`+sender,
		`kind=exception type=Error value=boom stacktrace="Error: boom\n  at f (app.js:1:2)" hash=16467248012027765212`+sender,
		`kind=measurement type=web-vitals lcp=1.500000 value_lcp=1.5`+sender,
		`kind=event event_name=click event_data_id=buy`+sender)
	if lset := sink.Entries()[3].Stream.Labels.String(); lset != `{job="web", kind="event"}` || got != "1 [a]" {
		t.Errorf("got the labels %s and the spans %s", lset, got)
	}
}

func TestRequestsAreRejectedWithoutStoringLines(t *testing.T) {
	h, sink := newTestHandler(Settings{})
	post := newPoster(t, h)
	post(400, "{")
	post(413, strings.Repeat(" ", 1<<20)+example)
	post(413, string(fuzztest.Gzip([]byte(strings.Repeat(" ", 1<<20)+example))), "Content-Encoding", "gzip")
	post(413, `{"meta": {"page": {"url": "`+strings.Repeat("x", 1<<19)+`"}}, "logs": [{}`+strings.Repeat(",{}", 1000)+`]}`)
	sink.Fails.Store(true)
	post(503, example)
	sink.CheckLines(t)
}

func TestOnlyTemporaryErrorsOfSpansFailTheRequest(t *testing.T) {
	h, sink := newTestHandler(Settings{ConsumeTraces: func(context.Context, ptrace.Traces) error { return errors.New("later") }})
	newPoster(t, h)(503, example)
	newPoster(t, h)(202, strings.Replace(example, "0102030405060708", "invalid", 1))
	if lines, spans := len(sink.Lines()), h.cfg.Ledger.CountAdded(accounting.Spans); lines != 4 || spans.Failed != 1 {
		t.Errorf("got %d lines and the spans %+v", lines, spans)
	}
}

func TestRateLimitCountsRequestsWithTheKey(t *testing.T) {
	for perApp, statusOfOther := range map[bool]int{false: 429, true: 202} {
		synctest.Test(t, func(t *testing.T) {
			h, _ := newTestHandler(Settings{APIKey: "key", RateLimit: RateLimit{Enabled: true, PerApp: perApp, PerSecond: 1, Burst: 1}})
			post := newPoster(t, h)
			post(401, example)
			post(202, example, "X-API-Key", "key")
			h.Update(h.current.Load().Settings)
			post(429, example, "X-API-Key", "key")
			post(statusOfOther, "{}", "X-API-Key", "key")
			time.Sleep(time.Second)
			post(202, example, "X-API-Key", "key")
		})
	}
}

func TestPreflightOfAnotherOriginIsRejectedAndCounted(t *testing.T) {
	h, _ := newTestHandler(Settings{Origins: []string{"https://*.example.org"}, APIKey: "key"})
	for origin, want := range map[string]string{"https://a.example.org": "204 https://a.example.org", "https://example.com": "403 "} {
		w := sendRequest(h, http.MethodOptions, "", "Origin", origin, "Access-Control-Request-Method", "POST", "Access-Control-Request-Headers", "x-api-key")
		if got := fmt.Sprint(w.Code, " ", w.Header().Get("Access-Control-Allow-Origin")); got != want {
			t.Errorf("got %q; want %q", got, want)
		}
	}
	if c := h.cfg.Ledger.CountAdded(accounting.Requests); c.Failed != 1 {
		t.Errorf("the balance is %+v", c)
	}
}

func FuzzPayload(f *testing.F) {
	f.Add(example, false)
	f.Add(example, true)
	f.Fuzz(func(t *testing.T, body string, isJSON bool) {
		h, sink := newTestHandler(Settings{JSON: isJSON, ConsumeTraces: func(context.Context, ptrace.Traces) error { return nil }})
		fuzztest.CheckAllocation(t, len(body), func() { sendRequest(h, http.MethodPost, body) })
		for _, line := range sink.Lines() {
			if strings.Contains(line, "\n") || isJSON != json.Valid([]byte(line)) {
				t.Errorf("invalid line %q", line)
			}
		}
	})
}

func TestAnInvalidSpanAffectsOnlyItself(t *testing.T) {
	forwarded := 0
	h, _ := newTestHandler(Settings{ConsumeTraces: func(_ context.Context, d ptrace.Traces) error {
		forwarded += d.SpanCount()
		return nil
	}})

	newPoster(t, h)(202, `{"traces": {"resourceSpans": [{"scopeSpans": [{"spans": [{"name": "a"}, {"spanId": "x"}, {"name": "b"}]}]}]}}`)

	if failed := h.cfg.Ledger.CountAdded(accounting.Spans).Failed; forwarded != 2 || failed != 1 {
		t.Errorf("%d spans are forwarded and %d have failed; want 2 and 1", forwarded, failed)
	}
}

func TestAnInvalidItemAffectsOnlyItself(t *testing.T) {
	h, sink := newTestHandler(Settings{})

	newPoster(t, h)(202, `{"logs": [{"message": "a"}, {"context": "x"}, 7], "events": [{"attributes": []}, {"name": "b"}],
		"measurements": [{"values": {"a": "1.5"}}], "exceptions": [{"stacktrace": "x"}]}`)

	if lines, failed := len(sink.Lines()), h.cfg.Ledger.CountAdded(accounting.Lines).Failed; lines != 2 || failed != 5 {
		t.Errorf("%d lines are forwarded and %d have failed; want 2 and 5", lines, failed)
	}
}
