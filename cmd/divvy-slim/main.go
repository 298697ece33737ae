// Command divvy-slim is divvy for hosts and small clusters: it has only the components for
// Prometheus' metrics and for the logs of a host. See docs/builds.md.
package main

import (
	"github.com/divvy-collector/divvy/cmd/divvy/cli"
	"github.com/divvy-collector/divvy/cmd/divvy/slim"
)

func main() { cli.Main(slim.Variant()) }
