package httpauth

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
)

const maxRedirects = 10 // as in net/http

// ErrOtherOrigin is the reason for which CheckRedirect rejects a redirect of credentials.
var ErrOtherOrigin = errors.New("credentials are not sent to another origin")

// publicFields are the header fields that hold no credential. Any other field may hold one.
var publicFields = []string{
	"Accept", "Accept-Charset", "Accept-Encoding", "Accept-Language", "Cache-Control", "Connection",
	"Content-Encoding", "Content-Length", "Content-Type", "Host", "If-Modified-Since", "If-None-Match",
	"Origin", "Pragma", "Range", "Referer", "User-Agent",
	"X-Prometheus-Refresh-Interval-Seconds", "X-Prometheus-Scrape-Timeout-Seconds",
	"X-Prometheus-Remote-Write-Version", "Retry-Attempt", "Connect-Protocol-Version",
}

// secretParameter matches a query with a credential. Most redirects repeat the query, and so does
// the field Referer.
var secretParameter = regexp.MustCompile(`(?i)(passw\w*|pwd|secret|token|credentials?|auth|authorization|key|sig|signature)=`)

// CheckRedirect is the http.Client.CheckRedirect of all clients. A request with credentials stays within
// its origin, or moves up to HTTPS on the same host. Other requests may go anywhere.
//
// It reads the requests as they were sent, so it also sees the fields that a transport has added.
// It accepts a request that follows no redirect, so transports can call it too.
func CheckRedirect(next *http.Request, before []*http.Request) error {
	first := next
	redirects := 0
	for first.Response != nil && first.Response.Request != nil {
		first = first.Response.Request
		redirects++
	}
	if max(redirects, len(before)) >= maxRedirects { // a transport may have broken the chain
		return fmt.Errorf("stopped after %d redirects", maxRedirects)
	}
	if redirects == 0 {
		return nil
	}

	// A request for an address may name its server in the field Host, as a blackbox probe does.
	last := next.Response.Request
	named := url.URL{Scheme: last.URL.Scheme, Host: cmp.Or(last.Host, last.URL.Host)}
	if IsWithinOrigin(last.URL, next.URL) || IsWithinOrigin(&named, next.URL) {
		return nil
	}

	// Logins are in forms, JSON or XML. The bodies in protobuf are telemetry, which the server has seen anyway.
	hasBody := next.Body != nil && next.Body != http.NoBody
	mayHaveLogin := hasBody && !strings.Contains(first.Header.Get("Content-Type"), "proto")
	if !mayHaveLogin && !hasCredentials(first) {
		return nil
	}

	shown := url.URL{Scheme: next.URL.Scheme, Host: next.URL.Host, Path: next.URL.Path}
	return fmt.Errorf("the server redirects to %s, and %w; if you trust that URL, configure it instead", &shown, ErrOtherOrigin)
}

// IsWithinOrigin reports whether the credentials for one URL may be sent to another: it has the same
// scheme, host and port, or is HTTPS instead of HTTP on the same host.
func IsWithinOrigin(from, to *url.URL) bool {
	defaultPort := map[string]string{"http": "80", "https": "443"}[from.Scheme]
	isSamePort := cmp.Or(from.Port(), defaultPort) == cmp.Or(to.Port(), defaultPort)
	isSameService := from.Scheme == to.Scheme && isSamePort
	isUpgrade := from.Scheme == "http" && to.Scheme == "https"
	return strings.EqualFold(from.Hostname(), to.Hostname()) && (isSameService || isUpgrade)
}

func hasCredentials(r *http.Request) bool {
	for name := range r.Header {
		if !slices.Contains(publicFields, http.CanonicalHeaderKey(name)) {
			return true
		}
	}
	return secretParameter.MatchString(r.URL.RawQuery)
}

// ChooseRedirectPolicy returns the http.Client.CheckRedirect for a value of follow_redirects.
func ChooseRedirectPolicy(follow bool) func(*http.Request, []*http.Request) error {
	if follow {
		return CheckRedirect
	}
	return func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
}

// GuardTransport applies CheckRedirect for a library that accepts a transport, but no client.
func GuardTransport(next http.RoundTripper) http.RoundTripper { return guardedTransport{next} }

type guardedTransport struct{ next http.RoundTripper }

func (t guardedTransport) RoundTrip(req *http.Request) (*http.Response, error) {
	if err := CheckRedirect(req, nil); err != nil {
		if req.Body != nil {
			_ = req.Body.Close()
		}
		return nil, err
	}
	return t.next.RoundTrip(req)
}

// WrappedRoundTripper lets client-go close idle connections and cancel requests.
func (t guardedTransport) WrappedRoundTripper() http.RoundTripper { return t.next }
