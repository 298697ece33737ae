package otel

import "go.opentelemetry.io/collector/receiver"

// An OverlappingFactory creates receivers that may run beside the one that they replace.
type OverlappingFactory struct{ receiver.Factory }
