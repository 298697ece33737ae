package operator

import (
	"errors"
	"maps"
	"slices"

	"github.com/prometheus/prometheus/config"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/kube/operator/sources"
	"github.com/divvy-collector/divvy/telemetry"
)

// Dropped calls yield with each target that the rules of a job drop, until it
// returns false: with the job's scrape configuration, and the labels before the
// rules. None of that is kept; all rules are applied anew.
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

// yieldDropped calls yield with what the rules of c drop. It returns false once yield
// has.
func yieldDropped(c *config.ScrapeConfig, from []*sources.Source, yield func(*config.ScrapeConfig, telemetry.Labels) bool) bool {
	r := newRelabeller(c)
	for _, src := range from {
		groups, isWanted := maps.Collect(src.All()), src.NewFilter(c.ServiceDiscoveryConfigs)
		maps.DeleteFunc(groups, func(name string, _ *sources.Group) bool { return !isWanted(name) })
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

// mergeDiscoveredLabels returns the labels that rules are given.
func mergeDiscoveredLabels(shared, own labels.Labels, defaults []labels.Label) telemetry.Labels {
	b := labels.NewBuilder(shared)
	for _, l := range defaults {
		b.Set(l.Name, l.Value)
	}
	own.Range(func(l labels.Label) { b.Set(l.Name, l.Value) })
	return b.Labels()
}

// Before returns a function that returns the labels that a target of the job had
// before its rules.
func (j *Job) Before() func(t *Target) telemetry.Labels {
	r := newRelabeller(j.Scrape)
	return func(t *Target) telemetry.Labels {
		return mergeDiscoveredLabels(t.Shared, t.Own, r.missingDefaults(t.Shared))
	}
}
