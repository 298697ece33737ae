package operator

import (
	"fmt"
	"sync"

	"github.com/prometheus/client_golang/prometheus"
	sd "github.com/prometheus/prometheus/discovery"
	"github.com/prometheus/prometheus/discovery/kubernetes"
)

// discoveryMetrics holds the metrics of all discoverers of a component. It outlives a sourcePool, so counters
// continue when a discoverer is replaced.
type discoveryMetrics struct {
	registry prometheus.Registerer
	events   *prometheus.CounterVec // Kubernetes events, by role and event type
	refresh  sd.RefreshMetricsManager

	mu          sync.Mutex // guards the field below
	byMechanism map[string]sd.DiscovererMetrics
}

// newDiscoveryMetrics registers the common discovery metrics with reg, which may be nil.
func newDiscoveryMetrics(reg prometheus.Registerer) (*discoveryMetrics, error) {
	if reg == nil {
		reg = prometheus.NewRegistry()
	}

	m := &discoveryMetrics{
		registry:    reg,
		refresh:     sd.NewRefreshMetrics(reg),
		byMechanism: map[string]sd.DiscovererMetrics{},
	}
	if err := m.refresh.Register(); err != nil {
		return nil, fmt.Errorf("register refresh metrics: %w", err)
	}

	m.events = prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "prometheus_sd_kubernetes_events_total",
		Help: "The number of Kubernetes events handled.", // must match the library's text, because both are in one registry
	}, []string{"role", "event"})
	if err := reg.Register(m.events); err != nil {
		return nil, fmt.Errorf("register discovery metrics: %w", err)
	}
	return m, nil
}

// forMechanism returns the metrics for the discovery mechanism of c. Metrics for API servers other
// than the component's are not exported, because their names would conflict.
func (m *discoveryMetrics) forMechanism(c sd.Config) (sd.DiscovererMetrics, error) {
	m.mu.Lock()
	defer m.mu.Unlock()

	if known := m.byMechanism[c.Name()]; known != nil {
		return known, nil
	}

	reg := m.registry
	if _, ok := c.(*kubernetes.SDConfig); ok {
		reg = prometheus.NewRegistry()
	}
	out := c.NewDiscovererMetrics(reg, m.refresh)
	if err := out.Register(); err != nil {
		return nil, fmt.Errorf("register discovery metrics: %w", err)
	}

	m.byMechanism[c.Name()] = out
	return out, nil
}
