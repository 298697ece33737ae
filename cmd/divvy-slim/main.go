// Command divvy-slim is divvy for hosts and small clusters: it has only the components for
// Prometheus' metrics and for the logs of a host. See docs/builds.md.
package main

import (
	"github.com/divvy-collector/divvy/internal/cmd/cli"
	"github.com/divvy-collector/divvy/internal/cmd/slim"
)

func main() { cli.Main(slim.Variant()) }
