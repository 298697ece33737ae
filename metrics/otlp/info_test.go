package otlp

import (
	"fmt"
	"math"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/pmetric"
)

func TestSamplesOfTargetInfoAreBounded(t *testing.T) {
	f := func(resources int, span time.Duration, want int) {
		t.Helper()
		metrics := pmetric.NewMetrics()
		for range resources {
			points := metrics.ResourceMetrics().AppendEmpty().ScopeMetrics().AppendEmpty().Metrics().AppendEmpty().SetEmptyGauge().DataPoints()
			points.AppendEmpty()
			points.AppendEmpty().SetTimestamp(pcommon.Timestamp(span))
		}
		if got := resources * int(span/(chooseLookback(metrics)/2)); got != want {
			t.Errorf("%d resources that span %s get %d samples; want %d", resources, span, got, want)
		}
	}
	f(1, 0, 0)
	f(1, time.Hour, 24)
	f(1, 24*time.Hour, 576)
	f(1, 50*365*24*time.Hour, 578)
	f(1000, math.MaxInt64, 3000)
}

// Each origin costs a copy of the request, and a sender can write any text there.
func TestUnknownOriginsAreConvertedTogether(t *testing.T) {
	metrics := pmetric.NewMetrics()
	list := metrics.ResourceMetrics().AppendEmpty().ScopeMetrics().AppendEmpty().Metrics()
	for i := range 100 {
		list.AppendEmpty().Metadata().PutStr(originKey, fmt.Sprint("origin ", i))
	}
	parts := 0
	for range splitByOrigin(metrics) {
		parts++
	}
	if parts != 1 {
		t.Errorf("got %d parts; want 1", parts)
	}
}

func TestSamplesOfTargetInfoAreBoundedInBytes(t *testing.T) {
	metrics := pmetric.NewMetrics()
	resource := metrics.ResourceMetrics().AppendEmpty()
	resource.Resource().Attributes().PutStr("a", string(make([]byte, 1<<20-1)))
	points := resource.ScopeMetrics().AppendEmpty().Metrics().AppendEmpty().SetEmptyGauge().DataPoints()
	points.AppendEmpty()
	points.AppendEmpty().SetTimestamp(pcommon.Timestamp(24 * time.Hour))

	if got := 24 * time.Hour / (chooseLookback(metrics) / 2); got != 8 {
		t.Errorf("a resource of 1 MiB gets %d samples; want 8", got)
	}
}
