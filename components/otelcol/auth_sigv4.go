package otelcol

import (
	"context"
	"net/http"

	"github.com/open-telemetry/opentelemetry-collector-contrib/extension/sigv4authextension"
	"go.opentelemetry.io/collector/component"
	library "go.opentelemetry.io/collector/extension"
	"go.opentelemetry.io/collector/extension/extensionauth"
)

// sigV4Config is the upstream configuration without its Validate method, which requests credentials
// from AWS. Validation must not need a network.
type sigV4Config sigv4authextension.Config

// newSigV4Factory defers creating the upstream extension until an exporter starts. The exporter
// retries if there are no credentials yet.
func newSigV4Factory() library.Factory {
	newConfig := func() component.Config { return &sigV4Config{} }
	create := func(_ context.Context, set library.Settings, cfg component.Config) (library.Extension, error) {
		return signer{set: set, cfg: sigv4authextension.Config(*cfg.(*sigV4Config))}, nil
	}
	return library.NewFactory(component.MustNewType("sigv4auth"), newConfig, create, component.StabilityLevelBeta)
}

type signer struct {
	component.StartFunc
	component.ShutdownFunc
	set library.Settings
	cfg sigv4authextension.Config
}

// RoundTripper returns a transport that signs requests.
func (s signer) RoundTripper(next http.RoundTripper) (http.RoundTripper, error) {
	if err := s.cfg.Validate(); err != nil { // it retrieves the credentials
		return nil, err
	}

	e, err := sigv4authextension.NewFactory().Create(context.Background(), s.set, &s.cfg)
	if err != nil {
		return nil, err
	}
	return e.(extensionauth.HTTPClient).RoundTripper(next)
}
