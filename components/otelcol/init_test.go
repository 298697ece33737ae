package otelcol

import (
	"github.com/divvy-collector/divvy/otel/otlpclient"
	"github.com/divvy-collector/divvy/otel/servers"
)

// The tests run with the compressors that cmd/divvy registers.
func init() {
	servers.LimitZstdWindow()
	otlpclient.RegisterGzip()
}
