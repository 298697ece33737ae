package otlp

import (
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/pmetric"
)

func TestAlternatingCumulativeStreamsAreDetected(t *testing.T) {
	type editFunc func(r pmetric.ResourceMetrics, source string)
	metric := func(r pmetric.ResourceMetrics) pmetric.Metric { return r.ScopeMetrics().At(0).Metrics().At(0) }
	// Each letter of sources is one request.
	f := func(sources string, settings Settings, want string, edits ...editFunc) {
		t.Helper()
		var c Collisions
		now, got := time.Unix(1000, 0), ""
		for _, source := range sources {
			d := newDeltaCounter(1, 1)
			r := d.ResourceMetrics().At(0)
			metric(r).Sum().SetAggregationTemporality(pmetric.AggregationTemporalityCumulative)
			for _, edit := range edits {
				edit(r, string(source))
			}
			now = now.Add(time.Minute)
			got = max(got, c.Observe(d, settings, now))
		}
		if got != want || c.FindRecent(now) != want || c.FindRecent(now.Add(collisionWindow)) != "" {
			t.Errorf("got %q, and %q as recent; want %q for ten minutes", got, c.FindRecent(now), want)
		}
	}
	pid := func(r pmetric.ResourceMetrics, s string) { r.Resource().Attributes().PutStr("process.pid", s) }
	instance := func(r pmetric.ResourceMetrics, s string) { r.Resource().Attributes().PutStr(instanceID, s) }
	scope := func(r pmetric.ResourceMetrics, s string) { r.ScopeMetrics().At(0).Scope().SetName(s) }
	attribute := func(r pmetric.ResourceMetrics, s string) {
		metric(r).Sum().DataPoints().At(0).Attributes().PutStr("k", s)
	}
	delta := func(r pmetric.ResourceMetrics, _ string) {
		metric(r).Sum().SetAggregationTemporality(pmetric.AggregationTemporalityDelta)
	}
	f("abab", Settings{}, "sold", pid)
	f("abcdabcd", Settings{}, "sold", pid)
	f("abcdecdcdcdcdcd", Settings{}, "sold", pid) // the first sources have stopped
	f("aabbcc", Settings{}, "", pid)              // restarts
	f("abab", Settings{ResourceLabels: true}, "", pid)
	f("abab", Settings{}, "", pid, instance)
	f("abab", Settings{}, "", pid, attribute)
	f("abab", Settings{}, "", pid, delta)
	f("abab", Settings{}, "sold", scope)
	f("abab", Settings{ScopeLabels: true}, "", scope)
}
