package aggregation

import (
	"slices"
	"testing"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/telemetry"
)

func TestGaugeNamesHasOnlyMisnamedGauges(t *testing.T) {
	var names GaugeNames
	observe := func(name string, md *telemetry.Metadata) { names.Observe(labels.FromStrings("__name__", name), md) }

	observe("threads_count", TypeHint("threads_count", model.MetricTypeGauge))
	observe("inodes_total", &telemetry.Metadata{Family: "inodes_total", Type: model.MetricTypeGauge})
	observe("threads", &telemetry.Metadata{Family: "threads", Type: model.MetricTypeGauge})
	observe("requests_total", TypeHint("requests_total", model.MetricTypeCounter))

	if got, want := names.List(), []string{"inodes_total", "threads_count"}; !slices.Equal(got, want) {
		t.Errorf("got %q; want %q", got, want)
	}
}
