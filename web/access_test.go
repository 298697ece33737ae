package web

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"regexp"
	"strings"
	"sync"
	"testing"

	"github.com/divvy-collector/divvy/base/listener"
	"github.com/divvy-collector/divvy/fleet/autoscale"
	"github.com/divvy-collector/divvy/fleet/report"
)

// A connection has the IP addresses of a client and the server. The zero value is in memory.
type connection struct{ from, to string }

var (
	overLoopback = connection{"127.0.0.1", "127.0.0.1"}
	overNetwork  = connection{"10.0.0.9", "10.0.0.2"}
)

const (
	browser   = "User-Agent: Mozilla/5.0"
	password  = "Authorization: Basic bWU6aHVzaA==" // me:hush
	apiPath   = "/api/v0/web/components"
	peersPath = "/api/v1/divvy/message"
)

// newRequest returns a request such as "GET localhost/metrics", with headers such as "Range: bytes=0-".
func (c connection) newRequest(line string, headers ...string) *http.Request {
	method, target, _ := strings.Cut(line, " ")
	r := httptest.NewRequest(method, "http://"+target, nil)
	for _, header := range headers {
		name, value, _ := strings.Cut(header, ": ")
		r.Header.Set(name, value)
	}

	var local net.Addr = memoryAddr("divvy.internal:12345")
	if c.to != "" {
		local = net.TCPAddrFromAddrPort(netip.AddrPortFrom(netip.MustParseAddr(c.to), 12345))
		r.RemoteAddr = net.JoinHostPort(c.from, "40000")
	}
	return r.WithContext(context.WithValue(r.Context(), http.LocalAddrContextKey, local))
}

// newGuardedServer returns a ready server whose cluster responds to everything with 200.
func newGuardedServer(t *testing.T, set func(*Config)) *Server {
	cfg := testServer(t, new(sync.WaitGroup)).cfg
	cfg.Fleet = report.New(report.Config{Self: "me", View: cfg.View})
	cfg.Scale = func() (autoscale.Result, error) { return autoscale.Result{}, nil }
	set(&cfg)
	if err := cfg.Pipeline.Load(nil); err != nil {
		t.Fatal(err)
	}

	s := New(cfg)
	s.peers = http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})
	return s
}

// checkStatus returns the body of the response. A node that is still starting counts as ready.
func checkStatus(t *testing.T, s *Server, want int, r *http.Request) string {
	t.Helper()
	w := httptest.NewRecorder()
	s.http.Handler.ServeHTTP(w, r)

	got := w.Code
	if r.URL.Path == readyPath && got == http.StatusServiceUnavailable {
		got = http.StatusOK
	}
	if got != want {
		t.Errorf("%s %s from %s with %v: got %d, want %d: %.200s", r.Method, r.URL, r.RemoteAddr, r.Header, got, want, w.Body)
	}
	return w.Body.String()
}

func setPassword(t *testing.T, s *Server, filter *FilterOptions) {
	t.Helper()
	auth := &AuthOptions{Basic: &BasicOptions{Username: "me", Password: "hush"}, Filter: filter}
	if err := s.cfg.Listener.Apply(Options{Auth: auth}); err != nil {
		t.Fatal(err)
	}
}

func TestNamesOfOtherSitesAreRejected(t *testing.T) {
	s := newGuardedServer(t, func(c *Config) { c.Hosts.Own = []string{"Node1"} })
	f := func(want int, c connection, line string, headers ...string) {
		t.Helper()
		body := checkStatus(t, s, want, c.newRequest(line, headers...))
		if want == 403 && !strings.Contains(body, "--server.http.allowed-hosts") {
			t.Errorf("%s: the error lacks the flag: %s", line, body)
		}
	}

	for _, host := range []string{"localhost:12345", "LOCALHOST.", "divvy.localhost", "127.0.0.1:8080", "[::1]:12345", "[::1]", "node1:12345"} {
		f(200, overLoopback, "GET "+host+apiPath, browser)
	}
	for _, host := range []string{"other.example", "localhost.other.example:12345", "127.0.0.1.other.example", "node1.other.example", "otherlocalhost"} {
		f(403, overLoopback, "GET "+host+apiPath)
	}
	f(403, connection{"::1", "::1"}, "GET other.example/targets", browser)
	f(403, overLoopback, "POST other.example/-/reload", browser, "Origin: http://other.example")
	f(403, overLoopback, "POST other.example"+peersPath)
	f(200, overNetwork, "GET divvy.example"+apiPath, browser)
	f(200, connection{}, "GET divvy.internal:12345"+apiPath)

	// A script can imitate all of a scrape but its encodings.
	f(200, overLoopback, "GET other.example/metrics", "User-Agent: Prometheus/3", "Accept-Encoding: gzip")
	f(200, overLoopback, "GET other.example/-/ready")
	f(403, overLoopback, "GET other.example/metrics", browser)
	f(403, overLoopback, "GET other.example/metrics", "User-Agent: Prometheus/3", "Accept-Encoding: gzip, deflate")
	f(403, overLoopback, "GET other.example/metrics", "User-Agent: Prometheus/3", "Accept-Encoding: identity", "Range: bytes=0-")

	s = newGuardedServer(t, func(c *Config) { c.Hosts = listener.Hosts{Allowed: []string{"proxy.example"}} })
	f(200, overLoopback, "POST proxy.example/-/reload", browser, "Origin: https://proxy.example")
	f(200, overLoopback, "POST 127.0.0.1/-/reload", browser, "Origin: http://proxy.example")
	f(403, overLoopback, "POST 127.0.0.1/-/reload", browser, "Origin: http://other.example")
	f(403, overLoopback, "POST 127.0.0.1/-/reload", browser, "Origin: null")
	f(200, overNetwork, "GET proxy.example:8443"+apiPath, browser)
	f(403, overNetwork, "GET other.example"+apiPath, browser)
	f(200, overNetwork, "GET divvy.svc/api/v0/fleet/scale")

	s = newGuardedServer(t, func(c *Config) { c.Hosts = listener.Hosts{Allowed: []string{"*"}} })
	f(200, overLoopback, "GET other.example"+apiPath, browser)
}

func TestOtherSitesCanOnlyLinkToPages(t *testing.T) {
	for _, prefix := range []string{"", "/ui"} {
		reloads := 0
		s := newGuardedServer(t, func(c *Config) {
			c.PathPrefix = prefix + "/"
			c.Fleet = nil // the pages would poll it
			c.Pprof = true
			c.Reload = func() error { reloads++; return nil }
		})
		f := func(want int, method, path string, headers ...string) {
			t.Helper()
			checkStatus(t, s, want, overLoopback.newRequest(method+" localhost:12345"+path, append(headers, browser)...))
		}

		for _, site := range []string{"Sec-Fetch-Site: cross-site", "Sec-Fetch-Site: same-site"} {
			link := []string{site, "Sec-Fetch-Mode: navigate", "Sec-Fetch-Dest: document"}
			f(200, "GET", prefix+"/components", link...)
			f(200, "GET", "/metrics", link...)
			f(403, "POST", prefix+"/components", link...)
			f(403, "GET", prefix+"/components", site, "Sec-Fetch-Mode: navigate", "Sec-Fetch-Dest: iframe")
			f(403, "GET", prefix+"/components", site, "Sec-Fetch-Mode: cors")
			f(403, "GET", "/metrics", site, "Sec-Fetch-Mode: no-cors")

			for _, path := range []string{"/-/reload", "/-/support", prefix + "/-/support", "/debug/pprof/", prefix + apiPath, peersPath} {
				f(403, "GET", path, link...)
				f(403, "POST", path, link...)
				f(403, "GET", path, site, "Sec-Fetch-Mode: no-cors", "Sec-Fetch-Dest: image")
			}
		}

		// Over plain HTTP to other addresses, browsers send no Sec-Fetch-Site.
		f(403, "GET", "/-/reload")
		f(403, "POST", "/-/reload", "Origin: http://other.example")
		f(403, "POST", "/-/reload", "Origin: http://localhost:3000")
		f(403, "POST", "/-/reload", "Origin: null")
		f(403, "GET", prefix+apiPath, "Origin: http://other.example")
		f(200, "GET", findScript(t, s, prefix), "Origin: http://proxy.example")
		if reloads != 0 {
			t.Errorf("other sites have caused %d reloads", reloads)
		}

		f(200, "GET", prefix+apiPath, "Sec-Fetch-Site: same-origin")
		f(200, "GET", "/-/reload", "Sec-Fetch-Site: none")
		f(200, "POST", "/-/reload")
		checkStatus(t, s, 200, overLoopback.newRequest("GET localhost/-/reload"))
	}
}

// findScript returns the path of a script that the pages load.
func findScript(t *testing.T, s *Server, prefix string) string {
	t.Helper()
	page := checkStatus(t, s, 200, overLoopback.newRequest("GET localhost"+prefix+"/components"))
	return regexp.MustCompile(prefix + `/assets/\w+/\w+\.js`).FindString(page)
}

func TestNoBrowserReachesTheCluster(t *testing.T) {
	s := newGuardedServer(t, func(c *Config) { c.RestrictClients = true })
	setPassword(t, s, nil)

	for _, path := range []string{peersPath, "/api/v1/ckit/transport/message"} {
		checkStatus(t, s, 200, overNetwork.newRequest("POST 10.0.0.2:12345"+path))
		checkStatus(t, s, 403, overNetwork.newRequest("POST other.example"+path, "Origin: http://other.example"))
		checkStatus(t, s, 403, overNetwork.newRequest("GET other.example"+path, browser))
	}
}

func TestRestrictedClientsMustAuthenticate(t *testing.T) {
	s := newGuardedServer(t, func(c *Config) { c.RestrictClients = true })
	f := func(want int, c connection, path string, headers ...string) {
		t.Helper()
		checkStatus(t, s, want, c.newRequest("GET localhost"+path, headers...))
	}
	checkAll := func(denied int) {
		t.Helper()
		for _, path := range []string{"/-/ready", "/metrics", "/api/v0/fleet/scale"} {
			f(200, overNetwork, path)
		}
		for _, path := range []string{
			"/", "/-/reload", "/-/healthy", "/-/support", "/debug/pprof/", "/api/v0/fleet/status", "/api/v0/component/a/metrics",
			"/metrics/../-/reload", "/-%2Fready", "/a/new/route",
		} {
			f(denied, overNetwork, path)
		}

		f(200, overLoopback, apiPath)
		f(200, connection{"::1", "::1"}, apiPath)
		f(200, connection{}, apiPath)
		f(denied, overNetwork, apiPath, "X-Forwarded-For: 127.0.0.1")
		f(denied, overLoopback, apiPath, scrapeHeader+": 10")

		// These are the proxies of service meshes.
		f(denied, connection{"127.0.0.6", "10.0.0.2"}, apiPath)
		f(denied, connection{"127.0.0.6", "127.0.0.1"}, apiPath)
		f(denied, connection{"127.0.0.1", "10.0.0.2"}, apiPath)
		f(denied, connection{"10.0.0.2", "10.0.0.2"}, apiPath)
	}

	checkAll(403)
	f(403, overNetwork, apiPath, password)

	r := overNetwork.newRequest("GET localhost" + apiPath)
	r.TLS = &tls.ConnectionState{PeerCertificates: []*x509.Certificate{{}}}
	checkStatus(t, s, 403, r)
	r.TLS.VerifiedChains = [][]*x509.Certificate{r.TLS.PeerCertificates}
	checkStatus(t, s, 200, r)

	for _, filter := range []*FilterOptions{nil, {Paths: []string{"/metrics"}, AuthenticateMatching: true}} {
		setPassword(t, s, filter)
		checkAll(401)
		f(200, overNetwork, apiPath, password)
		checkStatus(t, s, 401, r)
	}
}

func TestPasswordAppliesToLoopbackButNotToReadiness(t *testing.T) {
	s := newGuardedServer(t, func(*Config) {})
	setPassword(t, s, nil)

	checkStatus(t, s, 200, overNetwork.newRequest("GET 10.0.0.2/-/ready"))
	checkStatus(t, s, 401, overNetwork.newRequest("GET 10.0.0.2/metrics"))
	checkStatus(t, s, 401, overLoopback.newRequest("GET localhost"+apiPath))
}
