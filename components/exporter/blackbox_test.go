package exporter

import (
	"bytes"
	"crypto/tls"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/common/version"

	"github.com/divvy-collector/divvy/base/httpauth"
)

// startRecordingSite returns the address of a server, and a channel for one request.
func startRecordingSite(t *testing.T) (address string, requests <-chan *http.Request) {
	received := make(chan *http.Request, 1)
	site := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { received <- r }))
	t.Cleanup(site.Close)
	return site.Listener.Addr().String(), received
}

func TestBlackboxSendsTheTargetAndUserAgentUnchanged(t *testing.T) {
	address, requests := startRecordingSite(t)
	e := startExporter(t, Blackbox(), `config = "modules: {plain: {prober: http}, own: {prober: http, http: {headers: {user-agent: mine}}}}"`)

	const path = "/a%2Fb?q=c+d%26e%2525"
	f := func(module, target, agent string) {
		t.Helper()
		e.scrape("?module="+module+"&target="+url.QueryEscape(target), "probe_success 1")
		if t.Failed() {
			t.FailNow()
		}
		if r := <-requests; r.RequestURI != path || r.UserAgent() != agent {
			t.Errorf("got %s from %q; want %s from %q", r.RequestURI, r.UserAgent(), path, agent)
		}
	}
	f("plain", address+path, "Blackbox Exporter/"+version.Version)
	f("own", "http://"+address+path, "mine")
}

func TestBlackboxAcceptsUnusedPartsOfModules(t *testing.T) {
	address, _ := startRecordingSite(t)
	e := startExporter(t, Blackbox(), `config = "modules: {base: &b {timeout: 7s}, typo: {prober: htp}, `+
		`http_2xx: {<<: *b, prober: http, http: {valid_http_versions: [HTTP/1.1, HTTP/3.0]}}, `+
		`quic: {prober: http, http: {enable_http3: true, enable_http2: false, valid_http_versions: [HTTP/3.0]}}}"`)
	e.scrape("?target="+address, "probe_success 1", "probe_timeout_seconds 7")
	if w := e.get("?module=typo&target=" + address); w.Code != http.StatusBadRequest {
		t.Errorf("an unknown prober gives status %d", w.Code)
	}

	if _, err := parseBlackboxModules("modules: {a: {prober: http, http: {metod: GET}}}"); err == nil {
		t.Error("an unknown field is accepted")
	}
}

func TestBlackboxLogsFailuresAtTheLevelDebug(t *testing.T) {
	site := httptest.NewServer(http.NotFoundHandler())
	defer site.Close()

	var text bytes.Buffer
	log := slog.New(slog.NewTextHandler(&text, &slog.HandlerOptions{Level: slog.LevelDebug}))
	e := startExporterWithLog(t, Blackbox(), `config = "modules: {a: {prober: tcp, tcp: {query_response: [{send: hush}, {expect: never}]}}}"`, log)
	e.scrape("?module=a&target="+site.Listener.Addr().String(), "probe_success 0")

	if got := text.String(); !strings.Contains(got, `level=DEBUG msg="Probe failed" duration_seconds=`) || strings.Contains(got, "hush") {
		t.Errorf("got the log:\n%s", got)
	}
}

func TestCredentialsOfEachProberAreRecognised(t *testing.T) {
	f := func(module string, want bool) {
		t.Helper()
		c, err := parseBlackboxModules("modules: {a: " + module + "}")
		if err != nil {
			t.Fatal(err)
		}
		if got := hasBlackboxCredentials(c.Modules["a"]); got != want {
			t.Errorf("%s: got %t", module, got)
		}
	}
	f("{prober: http}", false)
	f("{prober: grpc}", false)
	f("{prober: websocket, websocket: {query_response: [{send: ping}]}}", false)
	f("{prober: http, http: {basic_auth: {username: a}}}", true)
	f("{prober: grpc, grpc: {metadata: {authorization: [a]}}}", true)
	f("{prober: websocket, websocket: {http_config: {bearer_token: a}}}", true)
	f("{prober: websocket, websocket: {headers: {X-Key: {secrets: [a]}}}}", true)
	f("{prober: websocket, websocket: {query_response: [{send: login a}]}}", true)
	f("{prober: unix}", true)
}

func TestBlackboxReadsTheCipherSuitesOfHTTPModules(t *testing.T) {
	const modules = `
modules:
  first: {prober: http, http: {tls_config: &old {server_name: a, cipher_suites: [TLS_RSA_WITH_AES_128_CBC_SHA]}}}
  second: {prober: http, http: {tls_config: *old}}
  plain: {prober: http}
`
	c, err := parseBlackboxModules(modules)
	if err != nil {
		t.Fatal(err)
	}

	old := []uint16{tls.TLS_RSA_WITH_AES_128_CBC_SHA}
	for name, want := range map[string][]uint16{"first": old, "second": old, "plain": nil} {
		got, err := httpauth.NewTLSConfig(c.Modules[name].HTTP.HTTPClientConfig.TLSConfig)
		if err != nil {
			t.Fatal(err)
		}
		if !slices.Equal(got.CipherSuites, want) {
			t.Errorf("module %s offers %v; want %v", name, got.CipherSuites, want)
		}
	}

	rejects := func(module, want string) {
		t.Helper()
		if _, err := parseBlackboxModules("modules: {m: " + module + "}"); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v; want %q", module, err, want)
		}
	}
	rejects(`{prober: http, http: {tls_config: {cipher_suites: [AES128-SHA]}}}`, `module m: unknown cipher suite "AES128-SHA"`)
	rejects(`{prober: tcp, tcp: {tls_config: {cipher_suites: [TLS_RSA_WITH_AES_128_CBC_SHA]}}}`, "only the prober http")
}
