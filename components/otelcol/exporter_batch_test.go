package otelcol

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/otel/store"
)

func TestBatchHasAlloysDefaults(t *testing.T) {
	f := func(batch values, minSize, maxSize int) {
		t.Helper()
		exporter := values{"sending_queue": values{"batch": batch}}
		completeBatch(exporter)

		want := store.Batching{Timeout: 200 * time.Millisecond, MinSize: minSize, MaxSize: maxSize}
		if got := readBatching(exporter); got != want {
			t.Errorf("got %+v; want %+v", got, want)
		}
	}
	f(values{}, 2000, 3000)
	f(values{"max_size": int64(5000)}, 2000, 5000)
	f(values{"max_size": int64(100)}, 100, 100)
	f(values{"max_size": int64(0)}, 2000, 0)
	f(values{"min_size": int64(8192)}, 8192, 8192)
}

// Alloy's alerts add the rates of failed and of sent items, which needs a pair of series with equal labels.
func TestFailuresCanBeAddedToSentItems(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusBadRequest) }))
	defer server.Close()

	addr := reserveAddrs(t, 1)[0]
	n := startNode(t, t.TempDir(), fmt.Sprintf(`
		otelcol.receiver.otlp "in" {
			http { endpoint = %q }
			output { traces = [otelcol.exporter.otlphttp.out.input] }
		}
		otelcol.exporter.otlphttp "out" {
			client { endpoint = %q }
		}`, addr, server.URL))
	sendItem(t, addr, "traces", "a span")

	const failed = "otelcol_exporter_send_failed_spans_total"
	waitFor(t, func() bool { return n.countSeries(failed) == 2 }, func() string { return "no failure is counted" })

	families, _ := n.registry.Gather() // countSeries has checked the error
	series := map[string][]string{}
	for _, family := range families {
		for _, m := range family.Metric {
			series[family.GetName()] = append(series[family.GetName()], fmt.Sprint(m.Label))
		}
	}

	sent := series["otelcol_exporter_sent_spans_total"]
	if len(sent) != 1 || !slices.Contains(series[failed], sent[0]) {
		t.Errorf("sent: %q; failed: %q", sent, series[failed])
	}
	for _, labels := range slices.Concat(series[failed], series["otelcol_exporter_queue_size"]) {
		if !strings.Contains(labels, "otlp_http/otelcol.exporter.otlphttp.out") {
			t.Errorf("%s lacks the exporter", labels)
		}
	}
}
