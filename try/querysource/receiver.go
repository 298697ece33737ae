package querysource

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/prometheus/common/config"

	"github.com/divvy-collector/divvy/base/backoff"
	"github.com/divvy-collector/divvy/base/httpauth"
	"github.com/divvy-collector/divvy/deliver"
)

// TenantHeader carries the tenant of a query.
const TenantHeader = "X-Scope-OrgID"

// A Receiver is the query API of a server that stores metrics or logs.
type Receiver struct {
	URL    *url.URL
	server server
}

// A Login has the settings with which a writer sends data to a URL. The zero value has none.
type Login struct {
	URL          url.URL
	HTTP         config.HTTPClientConfig
	Header       http.Header // without the tenant
	TenantHeader string      // is set in addition to the usual one; may be empty
}

// ParseReceiver parses an argument of the form URL[,OPTION=VALUE]...
func ParseReceiver(argument string) (Receiver, error) {
	s, err := parseServer(argument)
	if err != nil {
		return Receiver{}, err
	}

	u, err := url.Parse(s.base)
	return Receiver{URL: u, server: s}, err
}

// IsSameHost reports whether two URLs have the same host and port. Default ports count as equal.
func IsSameHost(a, b *url.URL) bool {
	ports := map[string]string{"http": ":80", "https": ":443"}
	return strings.EqualFold(strings.TrimSuffix(a.Host, ports[a.Scheme]), strings.TrimSuffix(b.Host, ports[b.Scheme]))
}

// restrictLogin returns the part of a login that may be sent to r, or false for none.
func (r Receiver) restrictLogin(login Login) (Login, bool) {
	isDowngrade := login.URL.Scheme == "https" && r.URL.Scheme != "https"
	if !IsSameHost(r.URL, &login.URL) || isDowngrade || r.server.httpConfig != "" {
		return Login{TenantHeader: login.TenantHeader}, false
	}

	switch user := login.URL.User; {
	case r.server.tokenEnv != "" || r.server.tokenFile != "":
		login.HTTP = config.HTTPClientConfig{TLSConfig: login.HTTP.TLSConfig, ProxyConfig: login.HTTP.ProxyConfig}
		login.Header = login.Header.Clone()
		login.Header.Del("Authorization")
	case user != nil:
		password, _ := user.Password()
		login.HTTP.BasicAuth = &config.BasicAuth{Username: user.Username(), Password: config.Secret(password)}
	}
	return login, true
}

// OpenClient returns a client for r that retries temporary failures, all within cfg.Timeout. It uses
// login only if that is for the same host. Requests without a tenant get that of r, or else the given one.
func (cfg Config) OpenClient(r Receiver, login Login, tenant string) (*http.Client, error) {
	login, ok := r.restrictLogin(login)
	if ok {
		r.server.defaults = &login.HTTP
	}

	c, err := openClient(cfg, r.server)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", r.server, err)
	}

	transport := &queryTransport{client: c, login: login, tenant: cmp.Or(r.server.tenant, tenant)}
	return &http.Client{Transport: transport, CheckRedirect: httpauth.CheckRedirect, Timeout: cfg.Timeout}, nil
}

// A queryTransport adds headers to requests, and retries them.
type queryTransport struct {
	client *client
	login  Login
	tenant string
}

// RoundTrip implements http.RoundTripper.
func (t *queryTransport) RoundTrip(req *http.Request) (*http.Response, error) {
	isRepeatable := req.Body == nil || req.GetBody != nil
	attempt := t.addHeaders(req)
	for retries := 0; ; retries++ {
		resp, err := t.client.http.Transport.RoundTrip(attempt)
		err = removeQuotes(err)
		failure := err
		if err == nil {
			retryAfter := deliver.RetryAfter(resp.Header.Get("Retry-After"), time.Now())
			failure = &statusError{status: resp.StatusCode, retryAfter: retryAfter}
		}

		delay, isTemporary := planRetry(failure, retries)
		if !isTemporary || !isRepeatable || req.Context().Err() != nil {
			hideCredentials(resp)
			return resp, err
		}

		if err == nil {
			resp.Body.Close()
		}
		t.client.reportProgress("%v; retrying in %s", failure, delay)
		if !backoff.Sleep(req.Context(), delay) {
			return nil, req.Context().Err()
		}

		attempt = t.addHeaders(req)
		if req.GetBody != nil {
			attempt.Body, err = req.GetBody()
			if err != nil {
				return nil, err
			}
		}
	}
}

// hideCredentials removes the credentials from a rejection, in which a proxy may repeat the request.
func hideCredentials(resp *http.Response) {
	if resp == nil || resp.StatusCode < http.StatusMultipleChoices {
		return
	}

	const maxBytes = 64 << 10 // far more than an error message quotes
	body, _ := io.ReadAll(io.LimitReader(resp.Body, maxBytes))
	resp.Body.Close()

	_, token, _ := strings.Cut(resp.Request.Header.Get("Authorization"), " ")
	_, password, _ := resp.Request.BasicAuth()
	for _, secret := range []string{token, password} {
		if secret != "" {
			body = bytes.ReplaceAll(body, []byte(secret), []byte("(redacted)"))
		}
	}
	resp.Body = io.NopCloser(bytes.NewReader(body))
}

// addHeaders returns a copy of req with the headers of the login and the tenant.
func (t *queryTransport) addHeaders(req *http.Request) *http.Request {
	out := req.Clone(req.Context())
	maps.Copy(out.Header, t.login.Header)
	maps.Copy(out.Header, req.Header)
	out.Host = cmp.Or(out.Header.Get("Host"), out.Host)

	if tenant := cmp.Or(req.Header.Get(TenantHeader), t.tenant); tenant != "" {
		out.Header.Set(TenantHeader, tenant)
		out.Header.Set(cmp.Or(t.login.TenantHeader, TenantHeader), tenant)
	}
	return out
}

// CloseIdleConnections is called by http.Client.
func (t *queryTransport) CloseIdleConnections() { t.client.http.CloseIdleConnections() }
