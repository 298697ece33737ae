package pipeline

import (
	"log/slog"
	"strings"
	"sync"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/divvy-collector/divvy/internal/supervise"
)

// A registry is what one component registers its metrics with. Each metric
// gets the labels component_path, the module, and component_id, the name within
// it, which is unique; so components of one kind do not collide.
//
// Components may forget to unregister, and those that were built in vain have
// no chance to: the registry does it for them, once they have ended.
type registry struct {
	prometheus.Registerer
	log *slog.Logger

	mu  sync.Mutex
	all map[string]prometheus.Collector // by their descriptors; nil after clear
}

func newRegistry(all prometheus.Registerer, path, id string, log *slog.Logger) *registry {
	return &registry{log: log, all: map[string]prometheus.Collector{}, Registerer: labelWith(
		prometheus.Labels{"component_path": path, "component_id": id}, all)}
}

// Register registers c and remembers it for clear.
func (r *registry) Register(c prometheus.Collector) error {
	key := describe(c)
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.all == nil {
		return nil
	}
	err := r.Registerer.Register(shelter{c, r.log, new(sync.Once)})
	if err == nil {
		r.all[key] = c
	}
	return err
}

// Unregister unregisters c and forgets it.
func (r *registry) Unregister(c prometheus.Collector) bool {
	key := describe(c)
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.all, key)
	return r.all != nil && r.Registerer.Unregister(c)
}

// describe returns the descriptors of c. They identify it, since each layer that adds labels wraps
// it anew.
func describe(c prometheus.Collector) string {
	var b strings.Builder
	for d := range supervise.Iterate(c.Describe) {
		b.WriteString(d.String())
	}
	return b.String()
}

// MustRegister registers all of cs and panics if one is refused.
func (r *registry) MustRegister(cs ...prometheus.Collector) {
	for _, c := range cs {
		if err := r.Register(c); err != nil {
			panic(err)
		}
	}
}

// clear unregisters all collectors. Later calls of Register and Unregister have no effect, because
// the next generation of the component has the same metrics.
func (r *registry) clear() {
	r.mu.Lock()
	all := r.all
	r.all = nil
	r.mu.Unlock()
	for _, c := range all {
		r.Registerer.Unregister(c)
	}
}
