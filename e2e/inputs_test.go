package e2e

import (
	"compress/gzip"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/testkit/testbed"
)

// inputsConfig has the parameters host and secret file.
const inputsConfig = `
local.file "password" {
  filename  = %[2]q
  is_secret = true
}

otelcol.receiver.otlp "in" {
  http { endpoint = "%[1]s:24318" }
  output { traces = [otelcol.exporter.otlphttp.out.input, otelcol.connector.spanmetrics.calls.input] }
}

otelcol.auth.basic "out" {
  username = "shop"
  password = local.file.password.content
}

otelcol.exporter.otlphttp "out" {
  client {
    endpoint = "http://%[1]s:29200"
    auth     = otelcol.auth.basic.out.handler
  }
}

otelcol.connector.spanmetrics "calls" {
  metrics_flush_interval = "200ms"
  histogram { disable = true }
  output { metrics = [otelcol.exporter.prometheus.out.input] }
}

otelcol.exporter.prometheus "out" {
  forward_to = [prometheus.remote_write.out.receiver]
}

prometheus.remote_write "out" {
  endpoint {
    url     = "http://%[1]s:29200/api/v1/write"
    headers = {"Host" = "store.example"}
  }
}
`

// A service in JavaScript sends a span with NaN, restarts, and sends another. The password ends with
// a newline, and the receiver of metrics is behind a proxy that routes by name.
func TestOrdinaryInputsArriveAsSent(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, testbed.FleetConfig{Targets: 1, Series: 1})
	metrics := testbed.NewReceiver(testbed.ReceiverConfig{Record: true})
	var mu sync.Mutex
	spans := 0

	backend := fx.serve(fx.host+":29200", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Host == "store.example" {
			metrics.ServeHTTP(w, r)
			return
		}

		body, err := gzip.NewReader(r.Body)
		if _, password, _ := r.BasicAuth(); err != nil || password != "plum-jam" {
			t.Errorf("a request for %s has the password %q: %v", r.URL, password, err)
			return
		}
		data, _ := io.ReadAll(body)

		mu.Lock()
		defer mu.Unlock()
		spans += strings.Count(string(data), "checkout")
	}))
	t.Cleanup(func() { backend.Close() })

	d := fx.newDivvy()
	if err := os.WriteFile(d.path("password"), []byte("plum-jam\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	d.configure(fmt.Sprintf(inputsConfig, fx.host, d.path("password")))
	d.start()

	postSpanWithNaN(t, fx.host, 101)
	postSpanWithNaN(t, fx.host, 202)

	fx.waitUntil(time.Minute, "both spans arrive, and are counted in one series", func() bool {
		mu.Lock()
		defer mu.Unlock()
		for _, points := range metrics.SelectSeries("calls_total") {
			return spans == 2 && points[len(points)-1].V == 2
		}
		return false
	})
}

func postSpanWithNaN(t *testing.T, host string, pid int) {
	t.Helper()
	body := fmt.Sprintf(`{"resourceSpans": [{
	  "resource": {"attributes": [{"key": "service.name", "value": {"stringValue": "shop"}}, {"key": "process.pid", "value": {"intValue": %[1]d}}]},
	  "scopeSpans": [{"spans": [{"traceId": "%032[1]d", "spanId": "%016[1]d", "name": "checkout", "attributes": [{"key": "ratio", "value": {"doubleValue": null}}]}]}]
	}]}`, pid)

	resp, err := http.Post("http://"+host+":24318/v1/traces", "application/json", strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		t.Fatalf("the response is %s", resp.Status)
	}
}
