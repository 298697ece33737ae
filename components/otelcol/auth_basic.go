package otelcol

import (
	"context"
	"crypto/sha1" // a form that htpasswd has, which never leaves the process
	"encoding/base64"
	"errors"
	"net/http"

	"github.com/open-telemetry/opentelemetry-collector-contrib/extension/basicauthextension"
	"go.opentelemetry.io/collector/component"
	library "go.opentelemetry.io/collector/extension"
	"google.golang.org/grpc/credentials"
)

// passwords is the library's configuration, but it may have both blocks.
type passwords basicauthextension.Config

// Validate checks the side that sends, or says that there is no side.
func (p *passwords) Validate() error {
	if p.Htpasswd != nil && p.Htpasswd.File == "" && p.Htpasswd.Inline == "" {
		return errors.New("'htpasswd' needs file or inline")
	}
	if p.ClientAuth == nil && p.Htpasswd != nil {
		return nil
	}
	return (&basicauthextension.Config{ClientAuth: p.ClientAuth}).Validate()
}

// basicAuth makes the library's extension for passwords. There it either sends a password or
// checks those of others. Here it does both, as in Alloy: without htpasswd it lets in who has
// the password that it sends.
func basicAuth() library.Factory {
	f := basicauthextension.NewFactory()
	create := func(ctx context.Context, s library.Settings, cfg component.Config) (library.Extension, error) {
		user, list := cfg.(*passwords).ClientAuth, cfg.(*passwords).Htpasswd
		if list == nil && user.Username != "" && user.Password != "" {
			sum := sha1.Sum([]byte(user.Password))
			list = &basicauthextension.HtpasswdSettings{Inline: user.Username + ":{SHA}" + base64.StdEncoding.EncodeToString(sum[:])}
		}
		if user == nil || list == nil {
			return f.Create(ctx, s, &basicauthextension.Config{ClientAuth: user, Htpasswd: list})
		}
		sends, err := f.Create(ctx, s, &basicauthextension.Config{ClientAuth: user})
		if err != nil {
			return nil, err
		}
		checks, err := f.Create(ctx, s, &basicauthextension.Config{Htpasswd: list})
		if err != nil {
			return nil, err
		}
		return password{sends.(sender), checks.(checker)}, nil
	}
	return library.NewFactory(f.Type(), func() component.Config { return &passwords{} }, create, component.StabilityLevelBeta)
}

// A sender adds a password to requests.
type sender interface {
	library.Extension
	RoundTripper(http.RoundTripper) (http.RoundTripper, error)
	PerRPCCredentials() (credentials.PerRPCCredentials, error)
}

// A checker refuses requests without the right one.
type checker interface {
	library.Extension
	Authenticate(context.Context, map[string][]string) (context.Context, error)
}

// A password is both.
type password struct {
	sender
	checker checker
}

// Start starts both.
func (p password) Start(ctx context.Context, host component.Host) error {
	return errors.Join(p.sender.Start(ctx, host), p.checker.Start(ctx, host))
}

// Shutdown ends both.
func (p password) Shutdown(ctx context.Context) error {
	return errors.Join(p.sender.Shutdown(ctx), p.checker.Shutdown(ctx))
}

// Authenticate checks a request.
func (p password) Authenticate(ctx context.Context, headers map[string][]string) (context.Context, error) {
	return p.checker.Authenticate(ctx, headers)
}
