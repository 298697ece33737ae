//go:build !demo

package main

import (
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
}
