package otelcol

import (
	"fmt"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/divvy-collector/divvy/base/listener"
	kinds "github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/testkit/testcert"
)

func buildExtensionConfig(kind string, addr any, arguments string) string {
	return strings.ReplaceAll(fmt.Sprintf(`otelcol.extension.%s "x" { endpoint = %q; %s }`, kind, addr, arguments), "; ", "\n")
}

func TestHealthCheckFollowsReadiness(t *testing.T) {
	addr := reserveAddrs(t, 1)[0]
	url := fmt.Sprint("http://", addr)
	var isReady atomic.Bool
	env := kinds.Env{Dir: t.TempDir(), IsReady: isReady.Load}
	n := startNodeWithEnv(t, env, buildExtensionConfig("health_check", addr, ""))

	awaitPage(t, pageClient, url, `503 {"status":"Server not available","upSince":"0001-01-01T00:00:00Z","uptime":""}`)
	isReady.Store(true)
	awaitPage(t, pageClient, url+"/any/path", `200 {"status":"Server available","upSince":"2`)

	n.load(buildExtensionConfig("health_check", addr, `path = "/health"; response_body { healthy = "good"; unhealthy = "bad" }`))
	awaitPage(t, pageClient, url+"/health", "200 good")
	awaitPage(t, pageClient, url+"/health/more", "404 ")
	isReady.Store(false)
	awaitPage(t, pageClient, url+"/health", "503 bad")
}

func TestHealthCheckUsesTLS(t *testing.T) {
	addr := reserveAddrs(t, 1)[0]
	cert := testcert.New("server")
	buildConfig := func(key []byte) string {
		return buildExtensionConfig("health_check", addr, fmt.Sprintf("tls { cert_pem = %q; key_pem = %q }", cert.CertPEM, key))
	}

	n := startNode(t, t.TempDir(), buildConfig(testcert.New("other").KeyPEM))
	n.awaitHealth("otelcol.extension.health_check.x", kinds.Unhealthy, "does not match")
	waitFor(t, n.HasStarted, func() string { return "the failed server delays readiness" })

	n.load(buildConfig(cert.KeyPEM))
	awaitPage(t, newTLSClient(cert), fmt.Sprint("https://", addr), "Server available")
}

func TestPprofListensUnlessItIsDisabled(t *testing.T) {
	addr := reserveAddrs(t, 1)[0]
	url := fmt.Sprint("http://", addr, "/debug/pprof/goroutine?debug=1")
	text := buildExtensionConfig("pprof", addr, "")

	n := startNodeWithEnv(t, kinds.Env{Dir: t.TempDir(), IsPprofDisabled: true}, text)
	waitFor(t, n.HasStarted, func() string { return "the closed port delays readiness" })
	n.awaitHealth("otelcol.extension.pprof.x", kinds.Healthy, "enable-pprof=false")
	awaitPage(t, pageClient, url, "connection refused")

	startNode(t, t.TempDir(), text)
	awaitPage(t, pageClient, url, "200 goroutine profile")
}

func TestAdministrativePortsRejectOtherSites(t *testing.T) {
	f := func(kind, path string, scrapeStatus int) {
		t.Helper()
		addr := reserveAddrs(t, 1)[0]
		url := fmt.Sprint("http://", addr, path)
		env := kinds.Env{Dir: t.TempDir(), Gatherer: prometheus.NewRegistry(), Hosts: listener.Hosts{Allowed: []string{"proxy.example"}}}
		startNodeWithEnv(t, env, buildExtensionConfig(kind, addr, ""))
		awaitPage(t, pageClient, url, "200 ")

		check := func(host, header, value string, want int) {
			t.Helper()
			req, _ := http.NewRequest(http.MethodGet, url, nil)
			req.Host = host
			req.Header.Set(header, value)

			resp, err := pageClient.Do(req)
			if err != nil {
				t.Fatal(err)
			}
			resp.Body.Close()
			if resp.StatusCode != want {
				t.Errorf("%s as %s with %s: got %d, want %d", kind, host, value, resp.StatusCode, want)
			}
		}
		check("other.example", "User-Agent", "Mozilla/5.0", 403)
		check("other.example", "User-Agent", "Prometheus/3", scrapeStatus)
		check("proxy.example", "User-Agent", "Mozilla/5.0", 200)
		check("localhost", "Sec-Fetch-Site", "cross-site", 403)
	}
	f("pprof", "/debug/pprof/cmdline", 403)
	f("telemetry", "/metrics", 200)
}

func TestTelemetryToleratesAPortInUseOnlyIfOptional(t *testing.T) {
	const id = "otelcol.extension.telemetry.x"
	registry := prometheus.NewRegistry()
	registry.MustRegister(prometheus.NewCounter(prometheus.CounterOpts{Name: "otelcol_receiver_accepted_spans_total"}))
	addr := reserveAddrs(t, 1)[0]
	other := occupyPort(t, addr)

	n := startNodeWithEnv(t, kinds.Env{Dir: t.TempDir(), Gatherer: registry}, buildExtensionConfig("telemetry", addr, ""))
	n.awaitHealth(id, kinds.Unhealthy, "address already in use")

	n.load(buildExtensionConfig("telemetry", addr, "optional = true"))
	n.awaitHealth(id, kinds.Healthy, "address already in use")

	other.Close()
	awaitPage(t, pageClient, fmt.Sprint("http://", addr, "/metrics"), "\notelcol_receiver_accepted_spans 0\n")
}

func TestHealthCheckWaitsUntilReceiversListen(t *testing.T) {
	addrs := reserveAddrs(t, 2)
	busy, err := net.Listen("tcp", fmt.Sprint(addrs[1]))
	if err != nil {
		t.Fatal(err)
	}
	defer busy.Close()

	n := startNode(t, t.TempDir(), buildExtensionConfig("health_check", addrs[0], "")+fmt.Sprintf(`
		otelcol.exporter.debug "x" { }
		otelcol.receiver.otlp "x" {
			http { endpoint = %q }
			output { traces = [otelcol.exporter.debug.x.input] }
		}`, addrs[1]))
	waitFor(t, n.HasStarted, func() string { return "the receiver has not tried to listen" })

	url := fmt.Sprint("http://", addrs[0])
	awaitPage(t, pageClient, url, "503 ")
	busy.Close()
	awaitPage(t, pageClient, url, "200 ")
}
