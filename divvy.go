// Package divvy runs the telemetry collector divvy with the component types of your choice.
// docs/builds.md shows how to build such a program, and lists the stable Go names. All other names
// of this module may change in any release.
package divvy

import (
	"github.com/divvy-collector/divvy/cmd/divvy/cli"
	"github.com/divvy-collector/divvy/cmd/divvy/standard"
	"github.com/divvy-collector/divvy/pipeline/component"
)

// Main is the whole program, with all commands and flags of divvy. Call it once, from func main.
// It does not return. If a name in kinds is invalid or repeated, every command fails with the reason.
//
// components.All returns the types of the standard build. Further ones come from otelcol.Receiver,
// otelcol.Processor, otelcol.Exporter, exporter.FromCollector and component.Of.
func Main(kinds ...component.Kind) {
	standard.ConfigureLibraries()
	cli.Main(standard.Variant(kinds))
}
