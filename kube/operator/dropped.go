package operator

import (
	"errors"
	"maps"
	"slices"

	"github.com/prometheus/prometheus/config"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/telemetry"
)

// Dropped calls yield for each target that a job's rules drop, until yield returns false. It passes
// the job's scrape configuration and the labels before relabelling. Dropped targets are not stored,
// so all rules are applied again.
func (e *Engine) Dropped(yield func(c *config.ScrapeConfig, before telemetry.Labels) bool) {
	s := e.currentSession()
	if s == nil {
		return
	}

	for _, o := range e.Objects() {
		r, _ := s.statuses.get(objectKey{o.Namespace, o.Name})
		for i, c := range r.scrapes {
			if !yieldDropped(c, r.sources[i], yield) {
				return
			}
		}
	}
}

// yieldDropped calls yield for each target that the rules of c drop. It returns false if yield
// does.
func yieldDropped(c *config.ScrapeConfig, from []*targetSource, yield func(*config.ScrapeConfig, telemetry.Labels) bool) bool {
	r := newRelabeller(c)
	for _, src := range from {
		groups := maps.Collect(src.All())
		isWanted := src.NewFilter(c.ServiceDiscoveryConfigs)
		maps.DeleteFunc(groups, func(name string, _ *targetGroup) bool { return !isWanted(name) })

		for _, name := range slices.Sorted(maps.Keys(groups)) {
			g := groups[name]
			missing := r.missingDefaults(g.Shared)
			for _, own := range g.Targets {
				_, err := r.relabelTarget(g.Shared, own, missing)
				if errors.Is(err, errDropped) && !yield(c, mergeDiscoveredLabels(g.Shared, own, missing)) {
					return false
				}
			}
		}
	}
	return true
}

// mergeDiscoveredLabels returns the labels of a target before relabelling.
func mergeDiscoveredLabels(shared, own labels.Labels, defaults []labels.Label) telemetry.Labels {
	b := labels.NewBuilder(shared)
	for _, l := range defaults {
		b.Set(l.Name, l.Value)
	}
	own.Range(func(l labels.Label) { b.Set(l.Name, l.Value) })
	return b.Labels()
}

// Before returns a function that computes the labels of one of the job's targets before
// relabelling.
func (j *Job) Before() func(t *Target) telemetry.Labels {
	r := newRelabeller(j.Scrape)
	return func(t *Target) telemetry.Labels {
		return mergeDiscoveredLabels(t.Shared, t.Own, r.missingDefaults(t.Shared))
	}
}
