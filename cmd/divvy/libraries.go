//go:build !demo

package main

import (
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"

	"github.com/divvy-collector/divvy/internal/exporters/sqlguard"
	"github.com/divvy-collector/divvy/internal/otel/otelserver"
	"github.com/divvy-collector/divvy/otel/export"
)

// init changes the registries of libraries. They belong to the whole process, so the packages leave
// this to the program, and they may only be changed during initialisation.
func init() {
	sqlguard.ReplaceDrivers()
	otelserver.LimitZstdWindow()
	export.RegisterGzip()

	// The Collector's Kubernetes package turns this off, which would hide the panics of watches.
	utilruntime.ReallyCrash = true
}
