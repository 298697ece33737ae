package otelcol

import (
	"context"
	"net/http"

	"github.com/open-telemetry/opentelemetry-collector-contrib/extension/sigv4authextension"
	"go.opentelemetry.io/collector/component"
	library "go.opentelemetry.io/collector/extension"
	"go.opentelemetry.io/collector/extension/extensionauth"
)

// signing is the library's configuration without its Validate, which asks AWS for credentials.
// Checking a configuration must not need a network.
type signing sigv4authextension.Config

// sigV4 makes the library's extension when an exporter starts, which tries again if there are
// no credentials yet.
func sigV4() library.Factory {
	return library.NewFactory(component.MustNewType("sigv4auth"), func() component.Config { return &signing{} },
		func(_ context.Context, set library.Settings, cfg component.Config) (library.Extension, error) {
			return signer{set: set, cfg: sigv4authextension.Config(*cfg.(*signing))}, nil
		}, component.StabilityLevelBeta)
}

type signer struct {
	component.StartFunc
	component.ShutdownFunc
	set library.Settings
	cfg sigv4authextension.Config
}

// RoundTripper returns what signs requests.
func (s signer) RoundTripper(next http.RoundTripper) (http.RoundTripper, error) {
	if err := s.cfg.Validate(); err != nil {
		return nil, err
	}
	e, err := sigv4authextension.NewFactory().Create(context.Background(), s.set, &s.cfg)
	if err != nil {
		return nil, err
	}
	return e.(extensionauth.HTTPClient).RoundTripper(next)
}
