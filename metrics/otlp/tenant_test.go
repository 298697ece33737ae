package otlp

import (
	"testing"

	"go.opentelemetry.io/collector/pdata/pmetric"
)

// newMetricsWithAttribute returns a gauge whose resource, scope and point have an attribute.
func newMetricsWithAttribute(name string) pmetric.Metrics {
	d := pmetric.NewMetrics()
	r := d.ResourceMetrics().AppendEmpty()
	r.Resource().Attributes().PutStr(serviceName, "s")
	r.Resource().Attributes().PutStr(name, "bank")

	scope := r.ScopeMetrics().AppendEmpty()
	scope.Scope().Attributes().PutStr(name, "bank")

	m := scope.Metrics().AppendEmpty()
	m.SetName("m")
	p := m.SetEmptyGauge().DataPoints().AppendEmpty()
	p.SetTimestamp(1e9)
	p.Attributes().PutStr(name, "bank")
	return d
}

func TestAnAttributeSelectsATenantOnlyOnRequest(t *testing.T) {
	f := func(s Settings, want, unwanted string) {
		t.Helper()
		s.TargetInfo = true
		s.ScopeInfo = true

		for _, attribute := range []string{"__tenant_id__", "__tenant.id__"} {
			samples, err := listSamples(t.Context(), newMetricsWithAttribute(attribute), s)
			if err != nil || len(samples) != 3 {
				t.Fatalf("got %v, %v", samples, err)
			}

			for _, p := range samples {
				if p.Labels.Get(want) != "bank" || p.Labels.Has(unwanted) {
					t.Errorf("%s becomes %s", attribute, p.Labels)
				}
			}
		}
	}

	f(Settings{}, "exported___tenant_id__", "__tenant_id__")
	f(Settings{CollectorLabels: true, Namespace: "shop"}, "exported___tenant_id__", "__tenant_id__")
	f(Settings{KeepTenant: true}, "__tenant_id__", "exported___tenant_id__")
	f(Settings{KeepTenant: true, CollectorLabels: true}, "__tenant_id__", "exported___tenant_id__")
}

func TestCachedTenantsFollowTheSettings(t *testing.T) {
	body, err := new(pmetric.ProtoMarshaler).MarshalMetrics(newMetricsWithAttribute("__tenant_id__"))
	if err != nil {
		t.Fatal(err)
	}

	c := NewCache(1<<20, new(Collisions))
	for _, keep := range []bool{true, false, true} {
		s := Settings{KeepTenant: keep, TargetInfo: true, CollectorLabels: true, Namespace: "shop"}
		compareConversions(t, c, body, s)
		if cached := compareConversions(t, c, body, s); cached != 1 {
			t.Errorf("%d points come from the cache; want 1", cached)
		}
	}
}
