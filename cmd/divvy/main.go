package main

import (
	"github.com/divvy-collector/divvy"
	"github.com/divvy-collector/divvy/components"
)

func main() { divvy.Main(components.All()...) }
