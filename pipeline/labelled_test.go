package pipeline

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/common/expfmt"
)

// A registry labels, rejects and unregisters metrics like prometheus.WrapRegistererWith, even when
// another layer adds labels.
func TestRegistryMatchesWrapRegistererWith(t *testing.T) {
	labels := prometheus.Labels{"component_path": "/", "component_id": "a"}
	gather := func(r prometheus.Registerer, all prometheus.Gatherer) string {
		t.Helper()
		vec := prometheus.NewCounterVec(prometheus.CounterOpts{Name: "sent_total", Help: "Sent."}, []string{"zone", "area"})
		vec.WithLabelValues("1", "2").Add(3)
		vec.WithLabelValues("1", "3").Add(4)
		plain := prometheus.NewGauge(prometheus.GaugeOpts{Name: "plain", ConstLabels: prometheus.Labels{"url": "x"}})
		inner := prometheus.NewGauge(prometheus.GaugeOpts{Name: "inner"})
		r.MustRegister(vec, plain, prometheus.NewSummary(prometheus.SummaryOpts{Name: "took", Objectives: map[float64]float64{.5: .1}}))
		prometheus.WrapRegistererWith(prometheus.Labels{"b": "c"}, r).MustRegister(inner)
		if r.Register(prometheus.NewGauge(prometheus.GaugeOpts{Name: "plain", ConstLabels: prometheus.Labels{"url": "x"}})) == nil {
			t.Error("registered twice")
		}
		if r.Register(prometheus.NewGauge(prometheus.GaugeOpts{Name: "other", ConstLabels: labels})) == nil {
			t.Error("has a label twice")
		}
		gone := prometheus.NewGauge(prometheus.GaugeOpts{Name: "gone"})
		r.MustRegister(gone)
		if !r.Unregister(gone) || r.Unregister(gone) {
			t.Error("not unregistered once")
		}
		all.Gather() // must not affect the next call
		list, err := all.Gather()
		if err != nil {
			t.Error(err)
		}
		var text strings.Builder
		for _, family := range list {
			if _, err := expfmt.MetricFamilyToText(&text, family); err != nil {
				t.Error(err)
			}
		}
		return text.String()
	}
	ours, theirs := prometheus.NewRegistry(), prometheus.NewRegistry()
	r := newRegistry(newComponentCollector(ours), "/", "a", slog.New(slog.DiscardHandler))
	got, want := gather(r, ours), gather(prometheus.WrapRegistererWith(labels, theirs), theirs)
	if got != want || !strings.Contains(got, `sent_total{area="2",component_id="a",component_path="/",zone="1"} 3`) {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}
