package divvy_test

import (
	"github.com/divvy-collector/divvy"
	"github.com/divvy-collector/divvy/components"
)

// This is the standard build. examples/custom adds components to it.
func ExampleMain() {
	divvy.Main(components.All()...)
}
