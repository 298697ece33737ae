package e2e

import (
	"bytes"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/golang/snappy"
	"github.com/prometheus/prometheus/prompb"

	"github.com/divvy-collector/divvy/testkit/testbed"
)

func TestWhyFollowsPushedSeriesThroughTheRules(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, testbed.FleetConfig{Targets: 1})
	defer fx.serve(fx.host+":24418", http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})).Close()

	d := fx.newDivvy()
	d.configure(strings.NewReplacer("; ", "\n", "HOST", fx.host).Replace(`
		prometheus.receive_http "in" { http { listen_address = "HOST"; listen_port = 25002 }; forward_to = [prometheus.relabel.trim.receiver] }
		otelcol.receiver.otlp "in" { http { endpoint = "HOST:25001" }; output { metrics = [otelcol.exporter.prometheus.in.input] } }
		otelcol.exporter.prometheus "in" { forward_to = [prometheus.relabel.trim.receiver] }
		prometheus.relabel "trim" {
			forward_to = [prometheus.remote_write.out.receiver]
			rule { source_labels = ["__name__"]; regex = "debug_.*"; action = "drop" }
			rule { source_labels = ["__name__"]; regex = "old_name"; target_label = "__name__"; replacement = "new_name" }
		}
		prometheus.remote_write "out" { external_labels = {cluster = "eu"}; endpoint { url = "http://HOST:24418" } }`))
	d.start()

	var request prompb.WriteRequest
	for _, name := range []string{"orders", "debug_calls", "old_name"} {
		request.Timeseries = append(request.Timeseries, prompb.TimeSeries{
			Labels:  []prompb.Label{{Name: "__name__", Value: name}, {Name: "job", Value: "shop"}},
			Samples: []prompb.Sample{{Value: 1, Timestamp: time.Now().UnixMilli()}},
		})
	}
	body, err := request.Marshal()
	check(t, err)
	resp, err := http.Post("http://"+fx.host+":25002/api/v1/metrics/write", "application/x-protobuf", bytes.NewReader(snappy.Encode(nil, body)))
	check(t, err)
	resp.Body.Close()

	const gauge = `{"resourceMetrics": [{"scopeMetrics": [{"metrics": [{"name": %q, "gauge": {"dataPoints": [{"asInt": "1", "timeUnixNano": "%d"}]}}]}]}]}`
	for _, name := range []string{"carts", "debug_depth"} {
		postJSON(t, "http://"+fx.host+":25001/v1/metrics", fmt.Sprintf(gauge, name, time.Now().UnixNano()))
	}
	postJSON(t, "http://"+fx.host+":25001/v1/metrics", fmt.Sprintf(gauge, "backups", time.Now().Add(-3*time.Hour).UnixNano()))

	d.checkFleetOutput(1, "why backups", "^misdated", `3h0m\d+s in the past`)
	d.checkFleetOutput(0, `why orders{job="shop",cluster="eu"}`, "^sent", `prometheus.receive_http.in .*orders last arrived \d+s ago`)
	d.checkFleetOutput(0, "why carts", "^sent", `otelcol.exporter.prometheus.in .*carts last arrived`)
	d.checkFleetOutput(1, "why debug_calls", "^dropped", "rule 1")
	d.checkFleetOutput(1, "why debug_depth", "^dropped", "rule 1")
	d.checkFleetOutput(1, "why old_name", "^renamed", "new_name")
	d.checkFleetOutput(0, "why new_name", "^sent", "derived or renamed")

	const labelled = `{"resourceMetrics": [{"scopeMetrics": [{"metrics": [{"name": "carts", "gauge": {"dataPoints": [
		{"asInt": "1", "timeUnixNano": "%d", "attributes": [{"key": "version", "value": {"stringValue": "2"}}]}]}}]}]}]}`
	postJSON(t, "http://"+fx.host+":25001/v1/metrics", fmt.Sprintf(labelled, time.Now().UnixNano()))
	d.checkFleetOutput(0, "why carts", "one of 2 alike", `version="2"`)

	d.checkFleetOutput(1, "why refunds", "^unknown", "If it is pushed")
}
