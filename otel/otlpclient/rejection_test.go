package otlpclient

import (
	"fmt"
	"log/slog"
	"net/url"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"go.opentelemetry.io/collector/exporter"
	"go.opentelemetry.io/collector/pdata/pmetric"

	"github.com/divvy-collector/divvy/deliver"
	"github.com/divvy-collector/divvy/otel"
	"github.com/divvy-collector/divvy/otel/instrument"
	"github.com/divvy-collector/divvy/otel/wire"
)

// newMixedMetrics returns a request with ten points, of which three are deltas.
func newMixedMetrics() wire.Request {
	data := pmetric.NewMetrics()
	list := data.ResourceMetrics().AppendEmpty().ScopeMetrics().AppendEmpty().Metrics()
	for range 4 {
		list.AppendEmpty().SetEmptyGauge().DataPoints().AppendEmpty()
	}

	for _, t := range []pmetric.AggregationTemporality{pmetric.AggregationTemporalityCumulative, pmetric.AggregationTemporalityDelta} {
		sum := list.AppendEmpty().SetEmptySum()
		sum.SetAggregationTemporality(t)
		sum.DataPoints().AppendEmpty()

		histogram := list.AppendEmpty().SetEmptyHistogram()
		histogram.SetAggregationTemporality(t)
		histogram.DataPoints().AppendEmpty()

		exponential := list.AppendEmpty().SetEmptyExponentialHistogram()
		exponential.SetAggregationTemporality(t)
		exponential.DataPoints().AppendEmpty()
	}

	body, _ := new(pmetric.ProtoMarshaler).MarshalMetrics(data)
	return wire.Request{Signal: wire.Metrics, Items: data.DataPointCount(), Body: body}
}

// describeRejection returns how a request that gets this response is counted.
func describeRejection(t *testing.T, request wire.Request, status int, body string) string {
	registry := prometheus.NewRegistry()
	telemetry, unregister, err := instrument.NewTelemetry(instrument.Config{Log: slog.New(slog.DiscardHandler), Registry: registry})
	if err != nil {
		t.Fatal(err)
	}
	defer unregister()

	r, err := newReporter(exporter.Settings{TelemetrySettings: telemetry})
	if err != nil {
		t.Fatal(err)
	}
	reply := r.sendAndCount(t.Context(), request, &url.URL{}, func() (deliver.Answer, partialSuccess) {
		return classifyHTTPResponse(status, nil, []byte(body))
	})

	sent := 0.0
	families, _ := registry.Gather()
	for _, f := range families {
		if strings.HasPrefix(f.GetName(), instrument.SentPrefix) {
			sent += f.Metric[0].GetCounter().GetValue()
		}
	}

	if reply.Stored != otel.StoredValid {
		return fmt.Sprintf("%s, %g sent", reply.Outcome, sent)
	}
	return fmt.Sprintf("%d %s, %g sent", reply.Rejected, reply.Outcome, sent)
}

func TestStoredItemsOfARejectedRequestCountAsSent(t *testing.T) {
	f := func(request wire.Request, status int, body, want string) {
		t.Helper()
		if got := describeRejection(t, request, status, body); got != want {
			t.Errorf("%d %.80s: got %s, want %s", status, body, got, want)
		}
	}

	metrics := newMixedMetrics()
	f(metrics, 400, `otlp parse error: invalid temporality and type combination for metric "a"`, "3 rejected, 7 sent")
	f(metrics, 400, "otlp parse error: empty data points. a is dropped", "1 rejected, 9 sent")
	f(metrics, 400, "too old (err-mimir-sample-timestamp-too-old)", "1 rejected, 9 sent")
	f(metrics, 429, "the active series limit is reached (err-mimir-max-active-series)", "1 rejected, 9 sent")
	f(metrics, 400, `user=a: err: out of order sample. timestamp=1, series={a="b"}`, "1 rejected, 9 sent")
	f(metrics, 409, "add 1 samples: out of order sample", "1 rejected, 9 sent")

	f(metrics, 400, "out of order sample", "rejected, 0 sent")
	f(metrics, 400, "too many HA clusters (err-mimir-tenant-too-many-ha-clusters)", "rejected, 0 sent")
	f(metrics, 429, "too fast (err-mimir-tenant-max-ingestion-rate)", "failed, 0 sent")
	f(metrics, 503, "failed pushing to ingester a", "failed, 0 sent")

	logs := wire.Request{Signal: wire.Logs, Items: 100}
	stream := strings.Repeat("entry with timestamp 1 ignored, reason: 'entry too far behind',\n", 10) + "total ignored: 30 out of 50\n"
	f(logs, 400, stream+stream, "60 rejected, 40 sent")
	f(logs, 400, "total ignored: 700 out of 900", "100 rejected, 0 sent")
	f(logs, 400, "stream '{}' has label value too long", "1 rejected, 99 sent")
	f(logs, 429, "maximum active stream limit exceeded", "1 rejected, 99 sent")
	f(logs, 400, "OTLP parse error", "rejected, 0 sent")
}
