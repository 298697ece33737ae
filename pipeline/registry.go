package pipeline

import (
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"

	"github.com/divvy-collector/divvy/base/supervise"
)

// A registry is the prometheus.Registerer of one component. It adds the labels component_path (the
// module) and component_id (unique within the module), so that components of the same type do not
// collide.
//
// The registry unregisters all metrics when its component stops. Components may omit that step, and
// components discarded by a failed load never run.
//
// The registry of the process gets only the descriptors, so that it rejects conflicts. The metrics
// reach it through the componentCollector.
type registry struct {
	collector *componentCollector
	checker   prometheus.Registerer // gets the descriptors
	path, id  string
	labels    prometheus.Labels
	pairs     []*dto.LabelPair // labels, sorted; shared by all metrics
	log       *slog.Logger

	mu        sync.Mutex
	all       map[string]*safeCollector // by their descriptors; nil after clear
	unchecked []*safeCollector          // collectors without descriptors; only clear removes them
	list      []*safeCollector          // all and unchecked; immutable, and nil after a change
}

func newRegistry(collector *componentCollector, path, id string, log *slog.Logger) *registry {
	r := &registry{
		collector: collector,
		checker:   collector.parent,
		path:      path,
		id:        id,
		labels:    prometheus.Labels{pathLabel: path, idLabel: id},
		pairs:     makeLabelPairs(path, id),
		log:       log,
		all:       map[string]*safeCollector{},
	}
	collector.addRegistry(r)
	return r
}

// Register registers c and remembers it for clear.
func (r *registry) Register(c prometheus.Collector) error {
	key := descriptorKey(c)
	s := &safeCollector{Collector: c, log: r.log}

	r.mu.Lock()
	defer r.mu.Unlock()

	switch {
	case r.all == nil:
		return nil
	case key == "":
		r.unchecked = append(r.unchecked, s)
	default:
		if err := r.checker.Register(&placeholder{c, r.labels}); err != nil {
			return err
		}
		r.all[key] = s
	}

	r.list = nil
	return nil
}

// Unregister removes the collector that has the same descriptors as c.
func (r *registry) Unregister(c prometheus.Collector) bool {
	key := descriptorKey(c)

	r.mu.Lock()
	defer r.mu.Unlock()

	if r.all[key] == nil {
		return false
	}

	delete(r.all, key)
	r.list = nil
	return r.checker.Unregister(&placeholder{c, r.labels})
}

// descriptorKey returns the set of descriptors of c as a string. Collectors cannot be compared
// directly, because each layer that adds labels creates a new wrapper.
func descriptorKey(c prometheus.Collector) string {
	var descriptors []string
	for d := range supervise.Iterate(c.Describe) {
		descriptors = append(descriptors, d.String())
	}

	slices.Sort(descriptors)
	return strings.Join(slices.Compact(descriptors), "")
}

// MustRegister registers all of cs and panics on error.
func (r *registry) MustRegister(cs ...prometheus.Collector) {
	for _, c := range cs {
		if err := r.Register(c); err != nil {
			panic(err)
		}
	}
}

// listCollectors returns the collectors that are registered.
func (r *registry) listCollectors() []*safeCollector {
	r.mu.Lock()
	defer r.mu.Unlock()

	if r.list == nil {
		r.list = slices.AppendSeq(slices.Clone(r.unchecked), maps.Values(r.all))
	}
	return r.list
}

// clear unregisters all collectors. Later calls of Register and Unregister have no effect, because
// the next generation of the component has the same metrics.
func (r *registry) clear() {
	r.collector.removeRegistry(r)

	r.mu.Lock()
	all := r.all
	r.all = nil
	r.unchecked = nil
	r.list = nil
	r.mu.Unlock()

	for _, s := range all {
		r.checker.Unregister(&placeholder{s.Collector, r.labels})
	}
}
