package exporter

import (
	"github.com/divvy-collector/divvy/pipeline/component"
)

// Self returns the component type prometheus.exporter.self, which exposes divvy's own metrics.
func Self() component.Kind {
	return newKind("self", func(env component.Env, _ component.None) (*source, error) {
		return &source{metrics: newGathererHandler(env.Gatherer)}, nil
	})
}
