package otlp

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"testing"

	"github.com/prometheus/prometheus/model/labels"
	"go.opentelemetry.io/collector/pdata/pmetric"

	"github.com/divvy-collector/divvy/metrics/receive"
	"github.com/divvy-collector/divvy/telemetry"
)

func TestCollectorLabels(t *testing.T) {
	type attributes = map[string]any
	f := func(s Settings, resource, point attributes, want ...string) {
		t.Helper()
		d := pmetric.NewMetrics()
		r := d.ResourceMetrics().AppendEmpty()
		r.Resource().Attributes().FromRaw(resource)
		m := r.ScopeMetrics().AppendEmpty().Metrics().AppendEmpty()
		m.SetName("m")
		p := m.SetEmptyGauge().DataPoints().AppendEmpty()
		p.SetTimestamp(1e9)
		p.Attributes().FromRaw(point)

		for attempt := range 2 {
			var got []string
			add := func(p receive.Point) { got = append(got, p.Labels.String()) }
			if err := convertPoints(t.Context(), d, s, add); err != nil {
				t.Fatal(err)
			}
			if !slices.Equal(got, want) {
				t.Errorf("attempt %d:\ngot  %s\nwant %s", attempt, got, want)
			}
		}
	}

	plain := Settings{ResourceLabels: true, TargetInfo: true}
	f(plain, attributes{"a": "r"}, attributes{"a": "p", "b._c": "1"}, `{__name__="m", a="p", b__c="1"}`)

	collector := plain
	collector.CollectorLabels = true
	f(collector, attributes{"a": "r"}, attributes{"a": "p", "b._c": "1", "d__e": "2"}, `{__name__="m", a="r", b_c="1", d_e="2", exported_a="p"}`)
	f(collector, attributes{"a.b": "r"}, attributes{"a_b": "p"}, `{__name__="m", a_b="r;p"}`)
	f(collector, attributes{"a.b": "r"}, attributes{"a_b": "r", "a__b": ""}, `{__name__="m", a_b="r"}`)
	f(collector, attributes{serviceName: "s", "a__b": "r"}, nil,
		`{__name__="m", a_b="r", job="s", service_name="s"}`, `{__name__="target_info", a__b="r", job="s"}`)
}

func TestDeltasWithTheSameCollectorLabelsShareAKey(t *testing.T) {
	buildKey := func(s Settings, value string) string {
		r := pmetric.NewResourceMetrics()
		r.Resource().Attributes().PutStr("a", "r")
		scope := r.ScopeMetrics().AppendEmpty()
		m := scope.Metrics().AppendEmpty()
		m.SetName("m")
		attributes := m.SetEmptySum().DataPoints().AppendEmpty().Attributes()
		attributes.PutStr("a", value)

		key, err := newSeriesKeys(scopedMetric{resource: r, scope: scope, metric: m}, s).buildKey(attributes)
		if err != nil {
			t.Fatal(err)
		}
		return key
	}

	s := Settings{ResourceLabels: true, CollectorLabels: true}
	if buildKey(s, "r") != buildKey(s, "") {
		t.Error("a point that repeats the attribute of its resource has a key of its own")
	}
	if buildKey(s, "1") == buildKey(s, "2") {
		t.Error("points with different values of exported_a share a key")
	}
}

func TestSinkDescribesTargetsAsTheCollector(t *testing.T) {
	var got []string
	s := NewSink(func(_ context.Context, m pmetric.Metrics) error {
		r := m.ResourceMetrics().At(0)
		got = append(got, fmt.Sprint(r.Resource().Attributes().AsRaw()))
		for _, scope := range r.ScopeMetrics().All() {
			got = append(got, scope.Scope().Name())
		}
		return nil
	}, slog.New(slog.DiscardHandler))
	s.SetCollectorCompatibility(true)

	plain := s.Resolve(labels.FromStrings("__name__", "up", "instance", "db:80"), nil)
	scoped := s.Resolve(labels.FromStrings("__name__", "m", "instance", "db:80", "otel_scope_name", "own"), nil)
	samples := []telemetry.Sample{{Handle: plain, T: 1}, {Handle: scoped, T: 1}}
	if err := s.Append(&telemetry.Batch{Epoch: s.Epoch(), Samples: samples}); err != nil {
		t.Fatal(err)
	}
	s.close()

	want := []string{"map[server.address:db server.port:80 service.instance.id:db:80 url.scheme:http]", collectorScope, "own"}
	if !slices.Equal(got, want) {
		t.Errorf("got  %q\nwant %q", got, want)
	}
}
