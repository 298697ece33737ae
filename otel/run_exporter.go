package otel

import (
	"context"

	"go.opentelemetry.io/collector/component"
	"go.opentelemetry.io/collector/exporter"

	"github.com/divvy-collector/divvy/otel/instrument"
	"github.com/divvy-collector/divvy/otel/runner"
	"github.com/divvy-collector/divvy/otel/wire"
)

// A Posting is the factory of an exporter that sends the requests of a Store without decoding them.
type Posting struct {
	component.Factory // of its configuration
	Create            func(exporter.Settings, component.Config) (Poster, error)
}

// A Poster is an exporter of encoded requests.
type Poster interface {
	component.Component
	Post(context.Context, wire.Request) Reply
}

// Names of the metrics that a Poster shares with the collector's exporters. The Runner sets their
// descriptions.
const (
	SentPrefix = instrument.SentPrefix
	InFlight   = instrument.InFlight
)

// convertFactory converts a Posting for package runner, and returns other factories unchanged.
func convertFactory(f component.Factory) component.Factory {
	p, ok := f.(Posting)
	if !ok {
		return f
	}
	create := func(s exporter.Settings, cfg component.Config) (component.Component, error) { return p.Create(s, cfg) }
	return runner.EncodedFactory{Factory: p.Factory, Create: create}
}
