package balance

import (
	"sync"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"
)

// A memberCollector is the metrics of all members. Those of an exporter without members have the same
// names and one label less, which a registry refuses if it is told beforehand. So it is not.
type memberCollector struct {
	balancer atomic.Pointer[Balancer] // nil: it has ended; a registry never lets go of such a collector
}

// Describe has nothing to say.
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

// collectorList are what one member has registered, a registry for its parts.
type collectorList struct {
	mu   sync.Mutex
	list []prometheus.Collector
}

// Register adds c.
func (m *collectorList) Register(c prometheus.Collector) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.list = append(m.list, c)
	return nil
}

// MustRegister adds all of list.
func (m *collectorList) MustRegister(list ...prometheus.Collector) {
	for _, c := range list {
		_ = m.Register(c)
	}
}

// Unregister does nothing: what a member has registered goes with it.
func (m *collectorList) Unregister(prometheus.Collector) bool { return false }

func (m *collectorList) snapshot() []prometheus.Collector {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.list[:len(m.list):len(m.list)]
}
