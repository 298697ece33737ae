package scrapecache

import (
	"testing"

	"github.com/prometheus/prometheus/model/value"
)

func TestDisabledReportSeriesAreMarkedStale(t *testing.T) {
	var c reportCache
	v := &Visit{Rules: &Rules{ExtraMetrics: true}, Target: &Target{}, Sink: newRecorder()}
	c.resolveReports(v, 1, &dropTable{})
	v.Rules, v.Generation = &Rules{}, 1
	c.resolveReports(v, 1, &dropTable{})
	var b batchBuilder
	c.appendSamples(&b, make([]float64, len(reportSeries)), 1, true)
	if len(b.Samples) != len(reportSeries) {
		t.Fatalf("%d samples; want %d", len(b.Samples), len(reportSeries))
	}
	for i, s := range b.Samples {
		if value.IsStaleNaN(s.V) != (i >= basicReports) {
			t.Errorf("%s is %s", reportSeries[i].name, formatValue(s.V))
		}
	}
}
