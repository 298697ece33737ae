package otelcol_test

import (
	"fmt"

	"github.com/open-telemetry/opentelemetry-collector-contrib/processor/spanprocessor"
	"go.opentelemetry.io/collector/exporter/otlphttpexporter"
	"go.opentelemetry.io/collector/receiver/otlpreceiver"

	"github.com/divvy-collector/divvy/components/otelcol"
)

func ExampleReceiver() {
	kind := otelcol.Receiver("upstream", otlpreceiver.NewFactory)
	fmt.Println(kind.Name)
	// Output: otelcol.receiver.upstream
}

func ExampleProcessor() {
	kind := otelcol.Processor("upstream", spanprocessor.NewFactory)
	fmt.Println(kind.Name, kind.Signals)
	// Output: otelcol.processor.upstream [traces]
}

func ExampleExporter() {
	kind := otelcol.Exporter("upstream", otlphttpexporter.NewFactory)
	fmt.Println(kind.Name, kind.Signals)
	// Output: otelcol.exporter.upstream [metrics logs traces]
}
