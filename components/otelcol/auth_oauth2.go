package otelcol

import (
	"context"
	"net/http"

	"github.com/open-telemetry/opentelemetry-collector-contrib/extension/oauth2clientauthextension"
	"go.opentelemetry.io/collector/component"
	library "go.opentelemetry.io/collector/extension"
	"golang.org/x/oauth2"
	"google.golang.org/grpc/credentials"

	"github.com/divvy-collector/divvy/base/httpauth"
)

// An oauth2Auth is the upstream extension. It keeps a rejected token until that expires.
type oauth2Auth interface {
	clientAuth
	oauth2clientauthextension.ContextTokenSource
}

// newOAuth2Factory returns a factory of renewingAuth.
func newOAuth2Factory() library.Factory {
	f := oauth2clientauthextension.NewFactory()
	create := func(ctx context.Context, s library.Settings, cfg component.Config) (library.Extension, error) {
		build := func(oauth2Auth) (oauth2Auth, error) {
			extension, err := f.Create(context.WithoutCancel(ctx), s, cfg)
			if err != nil {
				return nil, err
			}
			return extension.(oauth2Auth), nil
		}

		first, err := build(nil)
		if err != nil {
			return nil, err
		}
		return &renewingAuth{current: httpauth.NewRenewable(first, build)}, nil
	}
	return library.NewFactory(f.Type(), f.CreateDefaultConfig, create, f.Stability())
}

// A renewingAuth is an oauth2Auth that fetches a new token after a server has rejected the old one.
type renewingAuth struct {
	component.StartFunc // the upstream extension has no life cycle
	component.ShutdownFunc

	current *httpauth.Renewable[oauth2Auth]
}

var _ oauth2Auth = (*renewingAuth)(nil)

func (a *renewingAuth) load() oauth2Auth {
	auth, _ := a.current.Load()
	return auth
}

// RenewToken discards the token, at most once a minute. The exporter for gRPC calls it.
func (a *renewingAuth) RenewToken() {
	_, renewals := a.current.Load()
	a.current.Renew(renewals)
}

// Token returns the token for a login to Kafka.
func (a *renewingAuth) Token(ctx context.Context) (*oauth2.Token, error) { return a.load().Token(ctx) }

// RoundTripper adds the token to the requests of base.
func (a *renewingAuth) RoundTripper(base http.RoundTripper) (http.RoundTripper, error) {
	first, err := a.load().RoundTripper(base)
	if err != nil {
		return nil, err
	}

	return httpauth.RenewAfter401(first, func() (http.RoundTripper, error) {
		a.RenewToken()
		return a.load().RoundTripper(base)
	}), nil
}

// PerRPCCredentials adds the token to calls over gRPC.
func (a *renewingAuth) PerRPCCredentials() (credentials.PerRPCCredentials, error) { return a, nil }

// GetRequestMetadata implements credentials.PerRPCCredentials.
func (a *renewingAuth) GetRequestMetadata(ctx context.Context, uri ...string) (map[string]string, error) {
	current, err := a.load().PerRPCCredentials()
	if err != nil {
		return nil, err
	}
	return current.GetRequestMetadata(ctx, uri...)
}

// RequireTransportSecurity implements credentials.PerRPCCredentials.
func (*renewingAuth) RequireTransportSecurity() bool { return true }
