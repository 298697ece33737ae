package otelcol

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
)

// A redirect to a login page is not a delivery, and an internal error is no reason to drop data.
func TestRedirectsAndServerErrorsAreRetried(t *testing.T) {
	var mu sync.Mutex
	var requests []string
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		requests = append(requests, r.Method+" "+r.URL.Path)
		switch len(requests) {
		case 1:
			http.Redirect(w, r, "/login", http.StatusFound)
		case 2:
			w.WriteHeader(http.StatusFound) // without a Location header
		case 3, 4:
			http.Error(w, "oops", http.StatusInternalServerError)
		}
	}))
	defer s.Close()
	in := reserveAddrs(t, 1)[0].(string)
	n := startNode(t, t.TempDir(), fmt.Sprintf(`
otelcol.receiver.otlp "in" {
	http { endpoint = %q }
	output { traces = [otelcol.exporter.otlphttp.out.input] }
}
otelcol.exporter.otlphttp "out" {
	client { endpoint = %q }
	retry_on_failure {
		initial_interval = "1ms"
		max_interval     = "1ms"
	}
}`, in, s.URL))
	postJSON(t, in, "traces", `{"resourceSpans": [{"scopeSpans": [{"spans": [{"name": "a", "traceId": "01020304050607080102030405060708", "spanId": "0102030405060708"}]}]}]}`)
	got := func() []string {
		mu.Lock()
		defer mu.Unlock()
		return slices.Clone(requests)
	}
	waitFor(t, func() bool { return len(got()) == 5 }, func() string { return fmt.Sprint(got()) })
	n.stop()
	if want := slices.Repeat([]string{"POST /v1/traces"}, 5); !slices.Equal(got(), want) {
		t.Errorf("the receiver got the requests %q; want %q", got(), want)
	}
}

// A sender gets a retryable status only if a retry can help. A batch processor hides all other
// errors from it.
func TestFailedStatementIsNotRetryable(t *testing.T) {
	f := func(first string, want int) {
		t.Helper()
		b := newBackend(t)
		startNode(t, t.TempDir(), b.buildConfig(first, "", `otelcol.processor.batch "x" { output { traces = [otelcol.processor.transform.x.input] } }
otelcol.processor.transform "x" { error_mode = "propagate"; statements { trace = ["merge_maps(span.attributes, ParseJSON(span.name), \"upsert\")"] }; output { traces = OUT } }`))
		sendItem(t, b.in, "traces", "{}")
		resp, err := http.Post(fmt.Sprintf("http://%s/v1/traces", b.in), "application/json", strings.NewReader(checkoutTrace))
		if err != nil {
			t.Fatal(err)
		}
		resp.Body.Close()
		if resp.StatusCode != want {
			t.Errorf("with %s first the status is %s; want %d", first, resp.Status, want)
		}
	}
	f("processor.transform", http.StatusInternalServerError)
	f("processor.batch", http.StatusOK)
}
