package exporter

import (
	"net/http"
	"net/url"
	"regexp"
	"slices"

	blackbox "github.com/prometheus/blackbox_exporter/config"
	"github.com/prometheus/common/config"
	snmp "github.com/prometheus/snmp_exporter/config"

	"github.com/divvy-collector/divvy/components/exporter/exportercore"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry/redact"
)

// guardCredentials rejects the requests of untrusted clients that would send credentials to a
// target outside the list or to another virtual host, or show them in the output of debug=true.
func guardCredentials(next http.Handler, list []exportercore.Target, usesCredentials func(url.Values) bool) http.Handler {
	configured := map[string]bool{}
	for _, t := range list {
		configured[t.Params["target"]] = true
	}

	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		q := r.URL.Query()
		isPlainProbe := configured[q.Get("target")] && !q.Has("debug") && !q.Has("hostname")
		if component.HasUntrustedClient(r.Context()) && usesCredentials(q) && !isPlainProbe {
			http.Error(w, "over the network, credentials are sent only to the targets of this component, and without the parameters debug and hostname: "+
				"add the target, turn on auth in the http block, or start divvy with --server.http.allow-any-probe-target", http.StatusForbidden)
			return
		}

		next.ServeHTTP(w, r)
	})
}

// loginPattern matches probe payloads that appear to contain credentials.
var loginPattern = regexp.MustCompile(`(?i)pass|pwd|auth|login|token|secret|key`)

// hasBlackboxCredentials includes the prober unix, because a local socket trusts divvy's user.
func hasBlackboxCredentials(m blackbox.Module) bool {
	isLogin := func(q blackbox.QueryResponse) bool { return loginPattern.MatchString(q.Send) }
	hasHeaders := redact.HasCredentials(m.HTTP.Headers) || len(m.Websocket.Headers.Headers) > 0 || len(m.GRPC.Metadata) > 0
	hasPayload := loginPattern.MatchString(m.HTTP.Body) || m.HTTP.BodyFile != "" ||
		slices.ContainsFunc(slices.Concat(m.TCP.QueryResponse, m.Websocket.QueryResponse), isLogin)

	return m.Prober == "unix" || hasHeaders || hasPayload ||
		hasClientCredentials(m.HTTP.HTTPClientConfig) || hasClientCredentials(m.Websocket.HTTPClientConfig) ||
		slices.ContainsFunc([]config.TLSConfig{m.TCP.TLSConfig, m.GRPC.TLSConfig, m.DNS.TLSConfig}, hasCertificate)
}

func hasClientCredentials(c config.HTTPClientConfig) bool {
	hasToken := c.Authorization != nil || c.OAuth2 != nil || c.BearerToken != "" || c.BearerTokenFile != ""
	return hasToken || c.BasicAuth != nil || c.HTTPHeaders != nil || hasCertificate(c.TLSConfig)
}

func hasCertificate(t config.TLSConfig) bool { return t.Cert != "" || t.CertFile != "" }

// hasSNMPCredentials reports whether a has credentials other than the default community "public".
func hasSNMPCredentials(a *snmp.Auth) bool {
	return a != nil && (a.Community != "public" || a.Username != "" || a.Password != "" || a.PrivPassword != "")
}
