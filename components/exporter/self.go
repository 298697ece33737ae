package exporter

import (
	"github.com/divvy-collector/divvy/pipeline/component"
)

// Self is the kind prometheus.exporter.self: the collector's own metrics.
func Self() component.Kind {
	return newKind("self", func(env component.Env, _ component.None) (*source, error) {
		return &source{metrics: newGathererHandler(env.Gatherer)}, nil
	})
}
