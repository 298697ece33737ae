package otelcol

import (
	"context"
	"crypto/sha1" // a form that htpasswd has, which never leaves the process
	"encoding/base64"
	"errors"
	"net/http"
	"strings"

	"github.com/open-telemetry/opentelemetry-collector-contrib/extension/basicauthextension"
	"go.opentelemetry.io/collector/component"
	library "go.opentelemetry.io/collector/extension"
	"google.golang.org/grpc/credentials"
)

// basicAuthConfig is the upstream configuration, but allows client_auth and htpasswd together.
type basicAuthConfig basicauthextension.Config

// Validate checks both blocks and requires at least one.
func (c *basicAuthConfig) Validate() error {
	if c.Htpasswd != nil && c.Htpasswd.File == "" && c.Htpasswd.Inline == "" {
		return errors.New("'htpasswd' needs file or inline")
	}
	if c.ClientAuth == nil && c.Htpasswd != nil {
		return nil
	}
	return (&basicauthextension.Config{ClientAuth: c.ClientAuth}).Validate()
}

// newBasicAuthFactory wraps the upstream extension, which is either a client or a server
// authenticator. As in Alloy, the result can be both. Without htpasswd it accepts the credentials
// that it sends.
func newBasicAuthFactory() library.Factory {
	f := basicauthextension.NewFactory()
	create := func(ctx context.Context, s library.Settings, cfg component.Config) (library.Extension, error) {
		user := cfg.(*basicAuthConfig).ClientAuth
		if user != nil { // secrets are trimmed already
			user = new(*user)
			user.Username = strings.TrimRight(user.Username, "\r\n")
		}

		htpasswd := cfg.(*basicAuthConfig).Htpasswd
		if htpasswd == nil && user.Username != "" && user.Password != "" {
			sum := sha1.Sum([]byte(user.Password))
			line := user.Username + ":{SHA}" + base64.StdEncoding.EncodeToString(sum[:])
			htpasswd = &basicauthextension.HtpasswdSettings{Inline: line}
		}
		if user == nil || htpasswd == nil {
			return f.Create(ctx, s, &basicauthextension.Config{ClientAuth: user, Htpasswd: htpasswd})
		}

		client, err := f.Create(ctx, s, &basicauthextension.Config{ClientAuth: user})
		if err != nil {
			return nil, err
		}
		server, err := f.Create(ctx, s, &basicauthextension.Config{Htpasswd: htpasswd})
		if err != nil {
			return nil, err
		}
		return twoWayAuth{client.(clientAuth), server.(serverAuth)}, nil
	}

	newConfig := func() component.Config { return &basicAuthConfig{} }
	return library.NewFactory(f.Type(), newConfig, create, component.StabilityLevelBeta)
}

// A clientAuth adds credentials to outgoing requests.
type clientAuth interface {
	library.Extension
	RoundTripper(http.RoundTripper) (http.RoundTripper, error)
	PerRPCCredentials() (credentials.PerRPCCredentials, error)
}

// A serverAuth rejects incoming requests without valid credentials.
type serverAuth interface {
	library.Extension
	Authenticate(context.Context, map[string][]string) (context.Context, error)
}

// A twoWayAuth is both a client and a server authenticator.
type twoWayAuth struct {
	clientAuth
	server serverAuth
}

// Start starts both authenticators.
func (a twoWayAuth) Start(ctx context.Context, host component.Host) error {
	return errors.Join(a.clientAuth.Start(ctx, host), a.server.Start(ctx, host))
}

// Shutdown stops both authenticators.
func (a twoWayAuth) Shutdown(ctx context.Context) error {
	return errors.Join(a.clientAuth.Shutdown(ctx), a.server.Shutdown(ctx))
}

// Authenticate checks a request.
func (a twoWayAuth) Authenticate(ctx context.Context, headers map[string][]string) (context.Context, error) {
	return a.server.Authenticate(ctx, headers)
}
