package pipeline

import (
	"slices"
	"strings"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
)

// The names of the labels of components. All label pairs point to these variables, which therefore
// stay in the CPU caches while the metrics are encoded.
var idLabel, pathLabel = "component_id", "component_path"

// makeLabelPairs returns the sorted labels of a component. The pairs and their values share one
// allocation, because each series of the component reads them.
func makeLabelPairs(path, id string) []*dto.LabelPair {
	l := &struct {
		list     [2]*dto.LabelPair
		pairs    [2]dto.LabelPair
		id, path string
	}{id: id, path: path}

	l.pairs[0].Name, l.pairs[0].Value = &idLabel, &l.id
	l.pairs[1].Name, l.pairs[1].Value = &pathLabel, &l.path
	l.list = [2]*dto.LabelPair{&l.pairs[0], &l.pairs[1]}
	return l.list[:]
}

func byName(a, b *dto.LabelPair) int { return strings.Compare(a.GetName(), b.GetName()) }

// A placeholder reserves the descriptors of a component's collector in the registry of the process.
type placeholder struct {
	inner  prometheus.Collector
	labels prometheus.Labels
}

// Describe sends the descriptors with the additional labels. Registries identify collectors by
// their descriptors.
func (p *placeholder) Describe(ch chan<- *prometheus.Desc) {
	prometheus.WrapCollectorWith(p.labels, p.inner).Describe(ch)
}

// Collect is a no-op, because the componentCollector sends the metrics.
func (*placeholder) Collect(chan<- prometheus.Metric) {}

// A labelledMetric is a metric with additional labels. Its descriptor lacks them, because Gather
// reads only the descriptor's name and help. prometheus.WrapRegistererWith would create a new
// descriptor for each metric at each scrape.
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

	// The metric may own the slice that it wrote, so the slice must not be modified.
	out.Label = slices.Concat(m.pairs, out.Label)
	slices.SortFunc(out.Label, byName)
	return nil
}
