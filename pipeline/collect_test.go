package pipeline

import (
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"

	"github.com/divvy-collector/divvy/base/supervise"
)

func newTestRegistry(c *componentCollector, path, id string) *registry {
	return newRegistry(c, path, id, slog.New(slog.DiscardHandler))
}

func newTestGauge(name string) prometheus.Gauge {
	return prometheus.NewGauge(prometheus.GaugeOpts{Name: name})
}

// countSeries returns the number of series that g gathers.
func countSeries(t *testing.T, g prometheus.Gatherer) (n int) {
	t.Helper()
	families, err := g.Gather()
	if err != nil {
		t.Error(err)
	}
	for _, f := range families {
		n += len(f.Metric)
	}
	return n
}

func TestSeriesAreCollectedInOutputOrder(t *testing.T) {
	all := prometheus.NewRegistry()
	c := newComponentCollector(all)
	for i := range 100 {
		newTestRegistry(c, fmt.Sprint("/", i%7), fmt.Sprint("c", i%30)).MustRegister(newTestGauge("one"))
	}
	var got, want []string
	for m := range supervise.Iterate(c.Collect) {
		var series dto.Metric
		if err := m.Write(&series); err != nil {
			t.Fatal(err)
		}
		got = append(got, series.String())
	}
	families, err := all.Gather()
	if err != nil {
		t.Fatal(err)
	}
	for _, series := range families[0].Metric {
		want = append(want, series.String())
	}
	if len(got) != 100 || !slices.Equal(got, want) {
		t.Errorf("collected\n%v\nwant\n%v", got, want)
	}
}

// A goroutine and a channel for each collector would more than double the allocations.
func TestGatherAllocatesLittlePerCollector(t *testing.T) {
	const sources, collectors = 100, 100 * 32
	_, all := loadMetered(t, sources)
	if got := testing.AllocsPerRun(3, func() { countSeries(t, all) }) / collectors; got > 8 {
		t.Errorf("%.1f allocations per collector; want at most 8", got)
	}
}

// A listCollector describes and collects its gauges in order.
type listCollector []prometheus.Gauge

func (l listCollector) Describe(ch chan<- *prometheus.Desc) {
	for _, g := range l {
		g.Describe(ch)
	}
}

func (l listCollector) Collect(ch chan<- prometheus.Metric) {
	for _, g := range l {
		g.Collect(ch)
	}
}

func TestUnregisterIgnoresOrderOfDescriptors(t *testing.T) {
	all := prometheus.NewRegistry()
	r := newTestRegistry(newComponentCollector(all), "/", "a")
	a, b := newTestGauge("a"), newTestGauge("b")
	r.MustRegister(listCollector{a, b})
	if countSeries(t, all) != 2 || !r.Unregister(listCollector{b, a}) || countSeries(t, all) != 0 {
		t.Error("the collector was not gathered and then unregistered")
	}
}

type uncheckedCollector struct{ prometheus.Gauge }

func (uncheckedCollector) Describe(chan<- *prometheus.Desc) {}

func TestUncheckedCollectorsAreGatheredUntilClear(t *testing.T) {
	all := prometheus.NewRegistry()
	r := newTestRegistry(newComponentCollector(all), "/", "a")
	r.MustRegister(uncheckedCollector{newTestGauge("a")}, uncheckedCollector{newTestGauge("b")})
	if n := countSeries(t, all); n != 2 {
		t.Errorf("%d series; want 2", n)
	}
	r.clear()
	if n := countSeries(t, all); n != 0 {
		t.Errorf("%d series after clear; want 0", n)
	}
}

func TestConflictWithProcessMetricIsRejected(t *testing.T) {
	all := prometheus.NewRegistry()
	all.MustRegister(newTestGauge("taken"))
	if newTestRegistry(newComponentCollector(all), "/", "a").Register(newTestGauge("taken")) == nil {
		t.Error("a metric with other label names was accepted")
	}
}

func TestGatherHasNoDuplicatesWhileComponentIsRebuilt(t *testing.T) {
	all := prometheus.NewRegistry()
	c := newComponentCollector(all)
	var rebuilds sync.WaitGroup
	defer rebuilds.Wait()
	rebuilds.Go(func() {
		for range 200 {
			r := newTestRegistry(c, "/", "a")
			r.MustRegister(newTestGauge("one"))
			r.clear()
		}
	})
	for range 200 {
		countSeries(t, all)
	}
}
