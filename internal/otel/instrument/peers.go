package instrument

import "go.opentelemetry.io/otel/metric"

// A filteringProvider is a provider whose view has the filter dropPeerAttributes.
type filteringProvider struct{ metric.MeterProvider }

// DropsPeerAttributes reports whether the metrics of a provider from NewTelemetry have no
// attributes for the addresses of clients and servers.
func DropsPeerAttributes(provider metric.MeterProvider) bool {
	_, ok := provider.(filteringProvider)
	return ok
}
