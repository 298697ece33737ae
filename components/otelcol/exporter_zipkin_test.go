package otelcol

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
)

func TestZipkinQueueSurvivesARestartAndARejectedRequest(t *testing.T) {
	var isUp atomic.Bool
	var attempts, got recorder
	zipkin := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var spans []struct{ Name string }
		if err := json.NewDecoder(r.Body).Decode(&spans); err != nil || spans == nil {
			t.Errorf("the body is not a list: %v", err)
		}

		switch {
		case !isUp.Load():
			attempts.add("failed")
			w.WriteHeader(http.StatusServiceUnavailable)
		case strings.Contains(fmt.Sprint(spans), "invalid"):
			w.WriteHeader(http.StatusBadRequest)
		default:
			for _, span := range spans {
				got.add(span.Name)
			}
			w.WriteHeader(http.StatusAccepted)
		}
	}))
	t.Cleanup(zipkin.Close)

	dir := t.TempDir()
	b := newBackend(t)
	config := b.buildConfig("", "", fmt.Sprintf(`
		otelcol.receiver.otlp "in" { http { endpoint = IN }; output { traces = [otelcol.exporter.zipkin.x.input] } }
		otelcol.exporter.zipkin "x" {
			client { endpoint = %q }; sending_queue { num_consumers = 1 }; retry_on_failure { initial_interval = "100ms" } }`, zipkin.URL))

	n := startNode(t, dir, config)
	for _, name := range []string{"invalid", "pay"} {
		postJSON(t, b.in, "traces", fmt.Sprintf(`{"resourceSpans": [{"scopeSpans": [{"spans": [
			{"name": %q, "traceId": "01020304050607080102030405060708", "spanId": "0102030405060708"}]}]}]}`, name))
	}
	attempts.await(t, "failed")
	n.stop()

	isUp.Store(true)
	startNode(t, dir, config)
	got.await(t, "pay")
}
