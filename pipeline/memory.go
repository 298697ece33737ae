package pipeline

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/divvy-collector/divvy/base/memory"
	"github.com/divvy-collector/divvy/pipeline/component"
)

var (
	memoryLimit = prometheus.NewDesc("divvy_memory_limit_bytes", "Limit that the memory budget follows.", nil, nil)
	memoryFree  = prometheus.NewDesc("divvy_memory_free_bytes", "Memory that is left for new series.", nil, nil)

	memoryRejections = prometheus.NewDesc("divvy_memory_rejections_total",
		"Requests, scrapes and new series that were rejected for lack of memory.",
		[]string{"component_path", "component_id", "kind"}, nil)
)

// A memoryCollector reports the memory budget, and the rejections of the components that use it.
type memoryCollector struct {
	store  *store
	budget *memory.Budget // may be nil
}

// Describe implements prometheus.Collector.
func (memoryCollector) Describe(ch chan<- *prometheus.Desc) {
	ch <- memoryLimit
	ch <- memoryFree
	ch <- memoryRejections
}

// Collect implements prometheus.Collector.
func (c memoryCollector) Collect(ch chan<- prometheus.Metric) {
	if b := c.budget; b != nil && b.Limit() < memory.Unlimited {
		ch <- prometheus.MustNewConstMetric(memoryLimit, prometheus.GaugeValue, float64(b.Limit()))
		ch <- prometheus.MustNewConstMetric(memoryFree, prometheus.GaugeValue, float64(b.CountFree()))
	}

	for _, n := range c.store.currentTree().listComponents() {
		if n.inst == nil {
			continue
		}
		for kind, count := range n.inst.memory.CountRejections {
			ch <- prometheus.MustNewConstMetric(memoryRejections, prometheus.CounterValue, float64(count),
				componentPath(n.id), localID(n.id), kind)
		}
	}
}

// addRejections makes a healthy component unhealthy while it rejects data for lack of memory.
func addRejections(h component.Health, r memory.Rejections) component.Health {
	if h.State != component.Healthy || !r.AreRecent() {
		return h
	}
	return component.Health{State: component.Unhealthy, Message: r.Message, Since: r.Since}
}
