package prometheus

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/klauspost/compress/s2"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/components/componenttest"
	"github.com/divvy-collector/divvy/telemetry"
)

func TestAggregationCannotRemoveTheTenant(t *testing.T) {
	rule := aggregateRule{Match: "requests_total", Without: []string{"pod", "__tenant_id__"}}
	if err := rule.Validate(); err == nil || !strings.Contains(err.Error(), "tenants are never combined") {
		t.Errorf("got %v", err)
	}
}

func TestRelabellingSelectsTheTenant(t *testing.T) {
	tenants := make(chan string, 10)
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		compressed, _ := io.ReadAll(r.Body) // decoding fails too
		body, err := s2.Decode(nil, compressed)
		if err != nil || strings.Contains(string(body), "__tenant_id__") {
			t.Errorf("the body is %q, %v", body, err)
		}
		tenants <- r.Header.Get("X-Scope-OrgID")
	}))
	t.Cleanup(server.Close)

	write := componenttest.Start(t, newRemoteWrite, fmt.Sprintf(`
		external_labels = {__tenant_id__ = "external"}
		endpoint {
			url = %q
			queue_config {
				batch_send_deadline = "1ms"
			}
		}`, server.URL), nil)
	out := componenttest.AwaitExport(write, func(remoteWriteExports) bool { return true }).Receiver

	rules := componenttest.Start(t, newPrometheusRelabel, `
		forward_to = [out]
		rule {
			source_labels = ["team"]
			regex         = "(.+)"
			target_label  = "__tenant_id__"
		}`, map[string]any{"out": out})
	sink := componenttest.AwaitExport(rules, func(relabelExports) bool { return true }).Receiver.Sink

	f := func(want string, lset ...string) {
		t.Helper()
		b := telemetry.Batch{Epoch: sink.Epoch()}
		h := sink.Resolve(labels.FromStrings(append(lset, "__name__", "m")...), nil)
		b.Samples = append(b.Samples, telemetry.Sample{Handle: h, T: time.Now().UnixMilli(), V: 1})
		if err := sink.Append(&b); err != nil {
			t.Fatal(err)
		}

		select {
		case got := <-tenants:
			if got != want {
				t.Errorf("%q goes to %q; want %q", lset, got, want)
			}
		case <-time.After(componenttest.Timeout):
			t.Fatalf("%q is not sent", lset)
		}
	}

	f("bank", "team", "bank", "__tenant_id__", "target")
	f("target", "__tenant_id__", "target")
	f("external")
}
