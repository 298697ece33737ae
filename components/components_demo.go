//go:build demo

package components

import (
	"github.com/divvy-collector/divvy/internal/components/discovery"
	"github.com/divvy-collector/divvy/internal/components/loki"
	"github.com/divvy-collector/divvy/internal/components/prometheus"
	"github.com/divvy-collector/divvy/pipeline/component"
)

// All returns the component types of the demo build, sorted by name.
func All() []component.Kind {
	return []component.Kind{
		discovery.File(),
		discovery.HTTP(),
		loki.Process(),
		loki.Relabel(),
		loki.SourceFile(),
		loki.Write(),
		prometheus.Relabel(),
		prometheus.RemoteWrite(),
		prometheus.Scrape(),
	}
}
