package runner

import (
	"context"

	"go.opentelemetry.io/collector/component"
	"go.opentelemetry.io/collector/exporter"

	"github.com/divvy-collector/divvy/otel"
	"github.com/divvy-collector/divvy/otel/wire"
)

// A PosterFactory creates a single exporter for all signals, which sends the requests of a queue
// without decoding them.
type PosterFactory struct {
	component.Factory // of its configuration
	Create            func(exporter.Settings, component.Config) (Poster, error)
	SetDefaults       func(component.Config) // replaces defaults of Factory; may be nil
}

// CreateDefaultConfig implements component.Factory.
func (f PosterFactory) CreateDefaultConfig() component.Config {
	cfg := f.Factory.CreateDefaultConfig()
	if f.SetDefaults != nil {
		f.SetDefaults(cfg)
	}
	return cfg
}

// A Poster is an exporter of encoded requests.
type Poster interface {
	component.Component
	Post(context.Context, wire.Request) otel.Reply
}
