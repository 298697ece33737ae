package args

import (
	"fmt"
	"maps"
	"strings"

	"github.com/grafana/alloy/syntax/alloytypes"
	"github.com/prometheus/common/config"
)

// Prometheus converts c for the Prometheus libraries. c must be valid: see Validate. The result
// shares no mutable state with c.
func (c *HTTPClient) Prometheus() config.HTTPClientConfig {
	out := c.buildConfig()
	// The library's Validate turns a bearer token into an authorization header; without it the
	// token would not be sent.
	if err := out.Validate(); err != nil {
		panic(fmt.Sprintf("BUG: convert an HTTP client that was not validated: %v", err))
	}
	return out
}

// buildConfig converts c without the library's validation.
func (c *HTTPClient) buildConfig() config.HTTPClientConfig {
	out := config.HTTPClientConfig{
		BearerToken:     trimLineBreaks(c.BearerToken),
		BearerTokenFile: c.BearerTokenFile,
		TLSConfig:       c.TLS.Prometheus(),
		ProxyConfig:     c.Proxy.toPrometheus(),
		FollowRedirects: c.FollowRedirects,
		EnableHTTP2:     c.EnableHTTP2,
		BasicAuth:       c.BasicAuth.toPrometheus(),
		Authorization:   c.Authorization.toPrometheus(),
		OAuth2:          c.OAuth2.toPrometheus(),
	}

	if len(c.Headers) > 0 {
		out.HTTPHeaders = &config.Headers{Headers: map[string]config.Header{}}
		for name, values := range c.Headers {
			out.HTTPHeaders.Headers[name] = config.Header{Secrets: convertSecrets(values)}
		}
	}
	return out
}

// toPrometheus returns a for the library; nil stays nil.
func (a *basicAuth) toPrometheus() *config.BasicAuth {
	if a == nil {
		return nil
	}
	return &config.BasicAuth{
		Username:     strings.TrimRight(a.Username, lineBreaks),
		Password:     trimLineBreaks(a.Password),
		PasswordFile: a.PasswordFile,
	}
}

// toPrometheus returns a for the library; nil stays nil.
func (a *authorization) toPrometheus() *config.Authorization {
	if a == nil {
		return nil
	}
	return &config.Authorization{
		Type:            a.Type,
		Credentials:     trimLineBreaks(a.Credentials),
		CredentialsFile: a.CredentialsFile,
	}
}

// toPrometheus returns o for the library; nil stays nil.
func (o *oauth2) toPrometheus() *config.OAuth2 {
	if o == nil {
		return nil
	}

	out := &config.OAuth2{
		ClientID:         o.ClientID,
		ClientSecret:     trimLineBreaks(o.ClientSecret),
		ClientSecretFile: o.ClientSecretFile,
		Scopes:           o.Scopes,
		TokenURL:         o.TokenURL,
		EndpointParams:   o.EndpointParams,
		ProxyConfig:      o.Proxy.toPrometheus(),
	}
	if o.TLS != nil {
		out.TLSConfig = o.TLS.Prometheus()
	}
	return out
}

// toPrometheus returns p for the library.
func (p *Proxy) toPrometheus() config.ProxyConfig {
	out := config.ProxyConfig{ProxyFromEnvironment: p.FromEnvironment}
	if p.URL != nil && *p.URL != "" {
		out.ProxyURL = p.URL.toPrometheus()
		out.NoProxy = p.NoProxy
	}

	if len(p.ConnectHeader) > 0 {
		out.ProxyConnectHeader = config.ProxyHeader{}
		for name, values := range p.ConnectHeader {
			out.ProxyConnectHeader[name] = convertSecrets(values)
		}
	}
	return out
}

// convertSecrets converts list to the library's type and trims trailing line breaks.
func convertSecrets(list []alloytypes.Secret) []config.Secret {
	out := make([]config.Secret, len(list))
	for i, s := range list {
		out[i] = trimLineBreaks(s)
	}
	return out
}

// lineBreaks are the characters that editors and echo append to a file.
const lineBreaks = "\r\n"

// trimLineBreaks removes trailing line breaks, which are invalid in a header. The library does the
// same when it reads a secret from a file.
func trimLineBreaks(s alloytypes.Secret) config.Secret {
	return config.Secret(strings.TrimRight(string(s), lineBreaks))
}

// CheckHeader reports values of an argument that are invalid in an HTTP header. Trailing line
// breaks are allowed, because they are trimmed. Without this check every request would fail, with
// an error that does not name the argument.
func CheckHeader(name string, list ...alloytypes.Secret) error {
	isControl := func(r rune) bool {
		if r < ' ' {
			return r != '\t'
		}
		return r == 0x7f
	}

	for _, s := range list {
		switch text := string(trimLineBreaks(s)); {
		case strings.ContainsAny(text, lineBreaks):
			return fmt.Errorf("%s has a line break in the middle; HTTP headers have one line", name)
		case strings.ContainsFunc(text, isControl):
			return fmt.Errorf("%s has a control character, which HTTP headers cannot have", name)
		}
	}
	return nil
}

// TrimHeaders returns headers without the trailing line breaks of their values.
func TrimHeaders(headers map[string]string) map[string]string {
	trimmed := maps.Clone(headers)
	for name, value := range trimmed {
		trimmed[name] = strings.TrimRight(value, lineBreaks)
	}
	return trimmed
}
