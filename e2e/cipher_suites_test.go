package e2e

import (
	"crypto/tls"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/testkit/testbed"
)

// rsaClients has a client of each kind. SUITES stands for their setting, and HOST for the server.
const rsaClients = `
prometheus.exporter.blackbox "p" {
  config = "modules: {http_2xx: {prober: http, http: {preferred_ip_protocol: ip4, tls_config: {insecure_skip_verify: true, cipher_suites: SUITES}}}}"
  target {
    name    = "p"
    address = "https://HOST/probe"
  }
}

prometheus.scrape "p" {
  targets         = prometheus.exporter.blackbox.p.targets
  scrape_interval = "1s"
  scrape_timeout  = "1s"
  forward_to      = [prometheus.remote_write.w.receiver, otelcol.receiver.prometheus.o.receiver]
}

prometheus.scrape "s" {
  targets         = [{"__address__" = "HOST"}]
  scheme          = "https"
  scrape_interval = "1s"
  scrape_timeout  = "1s"
  forward_to      = []
  TLS
}

prometheus.remote_write "w" {
  endpoint {
    url = "https://HOST/write"
    queue_config {
      batch_send_deadline = "100ms"
    }
    TLS
  }
}

discovery.eureka "d" {
  server           = "https://HOST/eureka"
  refresh_interval = "1s"
  TLS
}

otelcol.receiver.prometheus "o" {
  output {
    metrics = [otelcol.exporter.otlphttp.o.input]
  }
}

otelcol.exporter.otlphttp "o" {
  client {
    endpoint = "https://HOST"
    tls {
      insecure_skip_verify           = true
      include_insecure_cipher_suites = true
      cipher_suites                  = SUITES
    }
  }
}
`

// A server with only RSA key exchange is out of reach by default, and the errors name the setting.
// With it, the server is scraped, probed, asked for targets and written to.
func TestServerWithRSAKeyExchangeNeedsCipherSuites(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, testbed.FleetConfig{Targets: 1})

	var paths sync.Map
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		paths.Store(r.URL.Path, true)
	}))
	server.TLS = &tls.Config{MaxVersion: tls.VersionTLS12, CipherSuites: []uint16{tls.TLS_RSA_WITH_AES_128_GCM_SHA256}}
	server.Config.ErrorLog = slog.NewLogLogger(slog.DiscardHandler, slog.LevelError)
	server.StartTLS()
	t.Cleanup(server.Close)

	d := fx.newDivvy()
	start := func(suites string) {
		block := fmt.Sprintf("tls_config {\ninsecure_skip_verify = true\ncipher_suites = %s\n}", suites)
		config := strings.Replace(rsaClients, "SUITES", strings.ReplaceAll(suites, `"`, ""), 1)
		d.configure(strings.NewReplacer("SUITES", suites, "TLS\n", block+"\n", "HOST", server.Listener.Addr().String()).Replace(config))
		d.start()
	}

	start("[]")
	for _, id := range []string{"prometheus.scrape.s", "prometheus.remote_write.w", "otelcol.exporter.otlphttp.o"} {
		fx.waitUntil(20*time.Second, "the error of "+id+" names the setting", func() bool {
			_, state := d.get("/api/v0/web/components/" + id)
			return strings.Contains(state, "list its suites in cipher_suites")
		})
	}
	d.stop()
	for path := range paths.Range {
		t.Errorf("%s was requested with the default suites", path)
	}

	start(`["TLS_RSA_WITH_AES_128_GCM_SHA256"]`)
	for _, path := range []string{"/probe", "/metrics", "/write", "/eureka/apps", "/v1/metrics"} {
		fx.waitUntil(20*time.Second, path+" is requested", func() bool {
			_, ok := paths.Load(path)
			return ok
		})
	}
	d.stop()
}
