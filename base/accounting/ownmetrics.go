package accounting

import "github.com/prometheus/client_golang/prometheus"

// This file registers the metrics of a component.

// RegisterMetrics adds collectors to registry, which may be nil. If another instance of the component has
// registered a metric, that registration stays.
func RegisterMetrics(registry prometheus.Registerer, collectors ...prometheus.Collector) {
	if registry == nil {
		return
	}

	for _, c := range collectors {
		_ = registry.Register(c)
	}
}

// NewCounter creates a counter and passes it to RegisterMetrics.
func NewCounter(registry prometheus.Registerer, name, help string) prometheus.Counter {
	c := prometheus.NewCounter(prometheus.CounterOpts{Name: name, Help: help})
	RegisterMetrics(registry, c)
	return c
}
