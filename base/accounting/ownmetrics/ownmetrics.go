// Package ownmetrics registers the metrics of a component.
package ownmetrics

import "github.com/prometheus/client_golang/prometheus"

// Register adds collectors to registry, which may be nil. If another instance of the component has
// registered a metric, that registration stays.
func Register(registry prometheus.Registerer, collectors ...prometheus.Collector) {
	if registry == nil {
		return
	}

	for _, c := range collectors {
		_ = registry.Register(c)
	}
}

// NewCounter creates a counter and passes it to Register.
func NewCounter(registry prometheus.Registerer, name, help string) prometheus.Counter {
	c := prometheus.NewCounter(prometheus.CounterOpts{Name: name, Help: help})
	Register(registry, c)
	return c
}
