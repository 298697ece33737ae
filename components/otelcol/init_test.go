package otelcol

import (
	"github.com/divvy-collector/divvy/internal/otel/otelserver"
	"github.com/divvy-collector/divvy/otel/export"
)

// The tests run with the compressors that cmd/divvy registers.
func init() {
	otelserver.LimitZstdWindow()
	export.RegisterGzip()
}
