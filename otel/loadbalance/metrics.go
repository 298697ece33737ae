package loadbalance

import (
	"sync"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"
)

// A memberCollector collects the metrics of all members. Other exporters use the same names without
// the label member, which a registry allows only for an unchecked collector.
type memberCollector struct {
	balancer atomic.Pointer[Balancer] // nil after Run; a registry cannot unregister an unchecked collector
}

// Describe sends no descriptions, which makes the collector unchecked.
func (*memberCollector) Describe(chan<- *prometheus.Desc) {}

// Collect sends the metrics of each member.
func (c *memberCollector) Collect(to chan<- prometheus.Metric) {
	b := c.balancer.Load()
	if b == nil {
		return
	}

	b.mu.Lock()
	var list []prometheus.Collector
	for _, m := range b.members {
		list = append(list, m.collectors.snapshot()...)
	}
	b.mu.Unlock()

	for _, collector := range list {
		collector.Collect(to)
	}
}

// A collectorList is the prometheus.Registerer of one member.
type collectorList struct {
	mu   sync.Mutex
	list []prometheus.Collector
}

// Register adds c.
func (l *collectorList) Register(c prometheus.Collector) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.list = append(l.list, c)
	return nil
}

// MustRegister adds all of list.
func (l *collectorList) MustRegister(list ...prometheus.Collector) {
	for _, c := range list {
		_ = l.Register(c)
	}
}

// Unregister is a no-op: the collectors are removed with their member.
func (l *collectorList) Unregister(prometheus.Collector) bool { return false }

func (l *collectorList) snapshot() []prometheus.Collector {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.list[:len(l.list):len(l.list)]
}
