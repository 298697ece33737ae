package otlp

import (
	"slices"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/pmetric"
)

// newStream returns a cumulative counter of a resource with attributes such as "a=b c=d".
func newStream(attributes string) pmetric.Metrics {
	d := newDeltaCounter(1, 1)
	r := d.ResourceMetrics().At(0)
	for pair := range strings.FieldsSeq(attributes) {
		name, value, _ := strings.Cut(pair, "=")
		r.Resource().Attributes().PutStr(name, value)
	}
	r.ScopeMetrics().At(0).Metrics().At(0).Sum().SetAggregationTemporality(pmetric.AggregationTemporalityCumulative)
	return d
}

// checkSeries compares the series of d with want, and the results of a cold and a warm Cache with Convert.
func checkSeries(t *testing.T, c *Cache, d pmetric.Metrics, s Settings, want ...string) {
	t.Helper()
	body, _ := new(pmetric.ProtoMarshaler).MarshalMetrics(d)
	compareConversions(t, c, body, s)
	compareConversions(t, c, body, s)

	SeparateStreams(d, s)
	new(Sums).Add(d, time.Unix(1, 0))
	points, err := convertToSamples(t, d, s)

	var got []string
	for _, p := range points {
		got = append(got, strings.NewReplacer(`{__name__="sold_total", a="b"`, "", `"`, "", ",", "", "}", "").Replace(p.Series))
	}
	slices.Sort(got)
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("got %q, %v; want %q", got, err, want)
	}
}

func TestEachProcessHasItsOwnSeries(t *testing.T) {
	c := NewCache(1<<20, new(Collisions))
	f := func(resource, want string) {
		t.Helper()
		checkSeries(t, c, newStream(resource), Settings{Suffixes: true, Host: "gateway"}, want)
	}
	f("service.name=s telemetry.sdk.name=x", " job=s")
	f("service.name=s service.instance.id=i host.name=h", " instance=i job=s")
	f("service.name=s service.instance.id=i process.pid=7", " instance=i job=s process_pid=7")
	f("service.name=s host.name=h process.pid=7", " instance=h job=s process_pid=7")
	f("service.name=s host.name=h k8s.pod.name=p k8s.namespace.name=n", " instance=n.p job=s")
	f("service.name=s host.name=h container.id=c", " instance=c job=s")
	f("service.name=s host.name=gateway.example.org", " job=s")
	f("service.name=s host.name=gateway2", " instance=gateway2 job=s")
	f("host.name=h", "")

	const resource = "service.name=s host.name=h"
	checkSeries(t, c, newStream(resource), Settings{Suffixes: true, TargetInfo: true},
		" instance=h job=s", "{__name__=target_info host_name=h instance=h job=s")
	checkSeries(t, c, newStream(resource), Settings{Suffixes: true, ResourceLabels: true}, " host_name=h job=s service_name=s")

	own := newStream(resource)
	firstSumPoints(own).At(0).Attributes().PutStr("instance", "own")
	checkSeries(t, c, own, Settings{Suffixes: true}, " exported_instance=own instance=h job=s")

	delta := newStream(resource + " process.pid=7")
	delta.ResourceMetrics().At(0).ScopeMetrics().At(0).Metrics().At(0).Sum().SetAggregationTemporality(pmetric.AggregationTemporalityDelta)
	checkSeries(t, c, delta, Settings{Suffixes: true}, " job=s")
}

func TestEqualPointsOfTwoScopesHaveTheirOwnSeries(t *testing.T) {
	c := NewCache(1<<20, new(Collisions))
	f := func(names string, want ...string) {
		t.Helper()
		d := newStream("")
		scopes := d.ResourceMetrics().At(0).ScopeMetrics()
		for i, name := range names {
			if i > 0 {
				scopes.At(0).CopyTo(scopes.AppendEmpty())
			}
			scopes.At(i).Scope().SetName(string(name))
		}
		checkSeries(t, c, d, Settings{Suffixes: true}, want...)
	}
	f("x", "")
	f("xy", " otel_scope_name=x", " otel_scope_name=y")
	f("yx", " otel_scope_name=x", " otel_scope_name=y")
	f("y", "")
}
