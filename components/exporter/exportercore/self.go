package exportercore

import (
	"github.com/divvy-collector/divvy/pipeline/component"
)

// Self returns the component type prometheus.exporter.self, which exposes divvy's own metrics.
func Self() component.Kind {
	return NewKind("self", func(env component.Env, _ component.None) (*Source, error) {
		return &Source{Metrics: NewGathererHandler(env.Gatherer)}, nil
	})
}
