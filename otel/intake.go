package otel

import (
	"go.opentelemetry.io/collector/receiver"

	"github.com/divvy-collector/divvy/otel/receivers/intake"
)

// OTLP returns a factory for a single OTLP receiver.
func OTLP() receiver.Factory { return intake.OTLP() }

// FluentForward returns the factory of a receiver for Fluentd and Fluent Bit.
func FluentForward() receiver.Factory { return intake.FluentForward() }
