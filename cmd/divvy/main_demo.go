//go:build demo

package main

import (
	"github.com/divvy-collector/divvy/internal/cmd/cli"
	"github.com/divvy-collector/divvy/internal/cmd/slim"
)

// With the tag demo, this command is divvy-slim.
func main() { cli.Main(slim.Variant()) }
