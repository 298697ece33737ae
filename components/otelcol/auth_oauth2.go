package otelcol

import (
	"context"
	"net/http"

	"github.com/open-telemetry/opentelemetry-collector-contrib/extension/oauth2clientauthextension"
	"go.opentelemetry.io/collector/component"
	library "go.opentelemetry.io/collector/extension"

	"github.com/divvy-collector/divvy/internal/httpauth"
)

// newOAuth2Factory wraps the upstream extension, which keeps a rejected token until it expires.
func newOAuth2Factory() library.Factory {
	f := oauth2clientauthextension.NewFactory()
	create := func(ctx context.Context, s library.Settings, cfg component.Config) (library.Extension, error) {
		build := func() (library.Extension, error) { return f.Create(context.WithoutCancel(ctx), s, cfg) }
		first, err := build()
		if err != nil {
			return nil, err
		}
		return renewingAuth{first.(clientAuth), build}, nil
	}
	return library.NewFactory(f.Type(), f.CreateDefaultConfig, create, f.Stability())
}

// A renewingAuth fetches a new token after an HTTP response with 401.
type renewingAuth struct {
	clientAuth
	build func() (library.Extension, error)
}

// RoundTripper adds the token to the requests of base.
func (a renewingAuth) RoundTripper(base http.RoundTripper) (http.RoundTripper, error) {
	first, err := a.clientAuth.RoundTripper(base)
	if err != nil {
		return nil, err
	}

	return httpauth.RenewAfter401(first, func() (http.RoundTripper, error) {
		next, err := a.build()
		if err != nil {
			return nil, err
		}
		return next.(clientAuth).RoundTripper(base)
	}), nil
}
