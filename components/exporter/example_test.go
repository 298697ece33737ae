package exporter_test

import (
	"fmt"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/divvy-collector/divvy/components/exporter"
	"github.com/divvy-collector/divvy/pipeline/component"
)

func ExampleFromCollector() {
	type arguments struct {
		Seats float64 `alloy:"seats,attr"`
	}

	kind := exporter.FromCollector("licence", func(_ component.Env, a arguments) (prometheus.Collector, error) {
		seats := prometheus.NewGauge(prometheus.GaugeOpts{Name: "licence_seats", Help: "Licensed seats."})
		seats.Set(a.Seats)
		return seats, nil
	})
	fmt.Println(kind.Name)
	// Output: prometheus.exporter.licence
}
