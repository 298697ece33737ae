package pipeline

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/divvy-collector/divvy/base/supervise"
)

// A componentCollector collects the metrics of all components, one component after the other.
//
// A prometheus.Registry calls its collectors in random order, and then sorts each family. With
// thousands of components, the sort and the encoding then miss the CPU caches for most series. The
// componentCollector sends the series in the order of the output, so the sort finds most families
// sorted already.
type componentCollector struct {
	parent   prometheus.Registerer // checks the descriptors, and gathers from the componentCollector
	register sync.Once

	mu      sync.Mutex
	added   int
	members map[*registry]int // the order in which they were added
	sorted  []*registry       // members; immutable, and nil after a change
}

func newComponentCollector(parent prometheus.Registerer) *componentCollector {
	return &componentCollector{parent: parent, members: map[*registry]int{}}
}

// addRegistry includes the metrics of r.
func (c *componentCollector) addRegistry(r *registry) {
	c.register.Do(func() { c.parent.MustRegister(c) }) // a collector without descriptors has no conflicts

	c.mu.Lock()
	defer c.mu.Unlock()
	c.added++
	c.members[r] = c.added
	c.sorted = nil
}

// removeRegistry excludes the metrics of r.
func (c *componentCollector) removeRegistry(r *registry) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.members, r)
	c.sorted = nil
}

// listRegistries returns the members in the order of their labels. Of two with the same labels, the later one
// is omitted until the component that it replaces has stopped.
func (c *componentCollector) listRegistries() []*registry {
	c.mu.Lock()
	defer c.mu.Unlock()

	if c.sorted == nil {
		c.sorted = slices.SortedFunc(maps.Keys(c.members), func(a, b *registry) int {
			return cmp.Or(strings.Compare(a.id, b.id), strings.Compare(a.path, b.path), c.members[a]-c.members[b])
		})
		c.sorted = slices.CompactFunc(c.sorted, func(a, b *registry) bool { return a.id == b.id && a.path == b.path })
	}
	return c.sorted
}

// Describe is a no-op, because each registry registers its own descriptors with the parent.
func (*componentCollector) Describe(chan<- *prometheus.Desc) {}

// Collect sends the metrics of all components with their labels.
func (c *componentCollector) Collect(ch chan<- prometheus.Metric) {
	var current *registry
	for m := range supervise.Iterate(c.collectUnlabelled) {
		if start, ok := m.(*componentStart); ok {
			current = start.registry
			continue
		}
		ch <- &labelledMetric{m, current.pairs}
	}
}

// A componentStart precedes the metrics of one component in collectUnlabelled. It is not a metric.
type componentStart struct {
	prometheus.Metric
	registry *registry
}

// collectUnlabelled sends a componentStart and then the metrics of each component.
func (c *componentCollector) collectUnlabelled(ch chan<- prometheus.Metric) {
	for _, r := range c.listRegistries() {
		ch <- &componentStart{registry: r}
		for _, s := range r.listCollectors() {
			s.Collect(ch)
		}
	}
}
