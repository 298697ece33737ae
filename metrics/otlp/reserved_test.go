package otlp

import (
	"slices"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/pmetric"
)

func TestCollidingAttributesAreExported(t *testing.T) {
	c := NewCache(1<<20, new(Collisions))
	f := func(s Settings, resource, point string, want ...string) {
		t.Helper()
		d := newStream(resource)
		d.ResourceMetrics().At(0).ScopeMetrics().At(0).Scope().SetName("lib")
		for pair := range strings.FieldsSeq(point) {
			name, value, _ := strings.Cut(pair, "=")
			firstSumPoints(d).At(0).Attributes().PutStr(name, value)
		}

		s.Suffixes = true
		SeparateStreams(d, s) // a second call follows, as in a retry
		checkSeries(t, c, d, s, want...)
	}
	f(Settings{}, "service.name=s", "job=mail", " exported_job=mail job=s")
	f(Settings{}, "service.name=s", "job=s", " job=s")
	f(Settings{}, "", "job=mail instance=i le=1 quantile=2", " instance=i job=mail le=1 quantile=2")
	f(Settings{}, "service.instance.id=i", "instance=db", " exported_instance=db instance=i")
	f(Settings{}, "service.name=s", "job=a exported_job=b", " exported_exported_job=a exported_job=b job=s")
	f(Settings{}, "", "__name__=n", " exported___name__=n")
	f(Settings{}, "", "otel.scope.name=own", " otel_scope_name=own")
	f(Settings{ScopeLabels: true}, "", "otel.scope.name=own", " exported_otel_scope_name=own otel_scope_name=lib")
	f(Settings{TargetInfo: true}, "service.name=s job=r", "", " job=s", "{__name__=target_info exported_job=r job=s")
}

func TestBoundsDoNotOverwriteAttributes(t *testing.T) {
	d := pmetric.NewMetrics()
	metrics := d.ResourceMetrics().AppendEmpty().ScopeMetrics().AppendEmpty().Metrics()

	histogram := metrics.AppendEmpty()
	histogram.SetName("h")
	histogram.SetEmptyHistogram().SetAggregationTemporality(pmetric.AggregationTemporalityCumulative)
	histogram.Histogram().DataPoints().AppendEmpty().Attributes().PutStr("le", "own")

	summary := metrics.AppendEmpty()
	summary.SetName("s")
	p := summary.SetEmptySummary().DataPoints().AppendEmpty()
	p.Attributes().PutStr("quantile", "own")
	p.QuantileValues().AppendEmpty().SetQuantile(0.5)

	SeparateStreams(d, Settings{})
	points, err := convertToSamples(t, d, Settings{})
	var got []string
	for _, p := range points {
		got = append(got, p.Series)
	}

	for _, want := range []string{
		`{__name__="h_bucket", exported_le="own", le="+Inf"}`,
		`{__name__="s", exported_quantile="own", quantile="0.5"}`,
	} {
		if err != nil || !slices.Contains(got, want) {
			t.Errorf("got %s, %v; want %s", got, err, want)
		}
	}
}

func TestDeltasWithCollidingAttributesHaveTheirOwnTotals(t *testing.T) {
	var s Sums
	for i, job := range []string{"mail", "billing", "mail"} {
		d := newDeltaCounter(1, 1+i)
		d.ResourceMetrics().At(0).Resource().Attributes().PutStr(serviceName, "s")
		firstSumPoints(d).At(0).Attributes().PutStr("job", job)
		SeparateStreams(d, Settings{})
		s.Add(d, time.Unix(10, 0))
	}

	if got := s.Repeat(time.Unix(100, 0)).DataPointCount(); got != 2 {
		t.Errorf("got %d totals; want 2", got)
	}
}
