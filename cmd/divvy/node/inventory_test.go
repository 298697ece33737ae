package node

import (
	"testing"

	"github.com/divvy-collector/divvy/components"
	"github.com/divvy-collector/divvy/pipeline"
)

func TestMetricNamesDependOnTheComponentType(t *testing.T) {
	inv := &inventory{pipeline: pipeline.New(pipeline.Config{Kinds: components.All()})}
	f := func(id string, want bool) {
		t.Helper()
		if got := inv.hasMetricNames(id); got != want {
			t.Errorf("%s: got %t", id, got)
		}
	}

	f("prometheus.relabel.a", true)
	f("team.a/otelcol.exporter.prometheus.b", true)
	f("pyroscope.scrape.a", true)
	f("loki.process.a", false)
	f("loki.process.prometheus", false)
}
