package pipeline

import (
	"slices"
	"strings"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"

	"github.com/divvy-collector/divvy/internal/supervise"
)

// A labeller registers collectors with all so that their metrics have labels in
// addition. It does the same as prometheus.WrapRegistererWith at a lower cost:
// that makes the labels and a descriptor anew for each metric at each scrape.
type labeller struct {
	all    prometheus.Registerer
	labels prometheus.Labels
	pairs  []*dto.LabelPair // labels, sorted; shared by all metrics
}

// labelWith returns a labeller for all.
func labelWith(labels prometheus.Labels, all prometheus.Registerer) *labeller {
	l := &labeller{all: all, labels: labels}
	for name, value := range labels {
		l.pairs = append(l.pairs, &dto.LabelPair{Name: &name, Value: &value})
	}
	slices.SortFunc(l.pairs, byName)
	l.pairs = slices.Clip(l.pairs) // who appends to it makes a copy
	return l
}

func byName(a, b *dto.LabelPair) int { return strings.Compare(a.GetName(), b.GetName()) }

// Register is part of prometheus.Registerer.
func (l *labeller) Register(c prometheus.Collector) error { return l.all.Register(labelled{c, l}) }

// Unregister is part of prometheus.Registerer.
func (l *labeller) Unregister(c prometheus.Collector) bool { return l.all.Unregister(labelled{c, l}) }

// MustRegister is part of prometheus.Registerer.
func (l *labeller) MustRegister(cs ...prometheus.Collector) {
	for _, c := range cs {
		if err := l.Register(c); err != nil {
			panic(err)
		}
	}
}

// A labelled is a collector that was registered with a labeller.
type labelled struct {
	inner prometheus.Collector
	with  *labeller
}

// Describe sends the descriptors with the additional labels. Registries tell
// collectors apart by them.
func (c labelled) Describe(ch chan<- *prometheus.Desc) {
	prometheus.WrapCollectorWith(c.with.labels, c.inner).Describe(ch)
}

// Collect sends the metrics with the additional labels.
func (c labelled) Collect(ch chan<- prometheus.Metric) {
	for m := range supervise.Iterate(c.inner.Collect) {
		ch <- &labelledMetric{m, c.with.pairs}
	}
}

// A labelledMetric is a metric with additional labels. Its descriptor lacks them:
// of that, registries read only the name and the help when they gather metrics.
type labelledMetric struct {
	prometheus.Metric
	pairs []*dto.LabelPair
}

// Write writes the metric with all its labels in order.
func (m *labelledMetric) Write(out *dto.Metric) error {
	if err := m.Metric.Write(out); err != nil {
		return err
	}
	if len(out.Label) == 0 {
		out.Label = m.pairs
		return nil
	}
	// The list that the metric wrote may be its own, and is not to be changed.
	out.Label = slices.Concat(m.pairs, out.Label)
	slices.SortFunc(out.Label, byName)
	return nil
}
