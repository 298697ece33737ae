package main

import (
	"github.com/divvy-collector/divvy/components"
	"github.com/divvy-collector/divvy/internal/cmd/cli"
	"github.com/divvy-collector/divvy/internal/cmd/standard"
)

func main() {
	standard.ConfigureLibraries()
	cli.Main(standard.Variant(components.All()))
}
