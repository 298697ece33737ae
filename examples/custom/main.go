// Custom is divvy with three further component types. See docs/builds.md.
package main

import (
	"go.opentelemetry.io/collector/exporter/otlphttpexporter"

	"github.com/divvy-collector/divvy"
	"github.com/divvy-collector/divvy/components"
	"github.com/divvy-collector/divvy/components/exporter"
	"github.com/divvy-collector/divvy/components/otelcol"
	"github.com/divvy-collector/divvy/pipeline/component"
)

func main() {
	divvy.Main(append(components.All(),
		// This exporter stands for any other of the Collector. It needs no further module.
		otelcol.Exporter("upstream_http", otlphttpexporter.NewFactory),
		exporter.FromCollector("spool", openSpool),
		component.Of[portsArguments, portsExports]("discovery.ports", newPorts),
	)...)
}
