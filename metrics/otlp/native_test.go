package otlp

import (
	"testing"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/telemetry"
)

func TestNativeGaugeHistogramsAreDropped(t *testing.T) {
	f := func(typ model.MetricType, hint histogram.CounterResetHint, want int) {
		t.Helper()
		s := Describe(labels.FromStrings("__name__", "queue"), &telemetry.Metadata{Family: "queue", Type: typ})
		all, dropped := Metrics([]Point{
			{Series: s, T: 1, H: &histogram.Histogram{CounterResetHint: hint}},
			{Series: s, T: 2, FH: &histogram.FloatHistogram{CounterResetHint: hint}},
		})
		if dropped != want || all.DataPointCount() != 2-want {
			t.Errorf("%d histograms are dropped and %d kept; want %d of 2 dropped", dropped, all.DataPointCount(), want)
		}
	}
	f(model.MetricTypeHistogram, histogram.UnknownCounterReset, 0)
	f(model.MetricTypeHistogram, histogram.CounterReset, 0)
	f(model.MetricTypeUnknown, histogram.GaugeType, 2)
	f(model.MetricTypeGaugeHistogram, histogram.UnknownCounterReset, 2)
}
