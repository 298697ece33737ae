package components

import (
	"context"
	"encoding/pem"
	"fmt"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/divvy-collector/divvy/components/componenttest"
	"github.com/divvy-collector/divvy/pipeline"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/testkit/testnet"
)

func toSources(config string) map[string][]byte {
	return map[string][]byte{"a.alloy": []byte(strings.ReplaceAll(config, "; ", "\n"))}
}

// runConfig runs a configuration until stop is called or the test ends.
func runConfig(t *testing.T, dir, config string) (p *pipeline.Pipeline, stop func()) {
	t.Helper()
	p = pipeline.New(pipeline.Config{Kinds: All(), ShutdownDeadline: componenttest.Timeout, Env: component.Env{Dir: dir, Registry: prometheus.NewRegistry(), Drain: time.Second}})
	if err := p.Load(toSources(config)); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { _ = p.Run(ctx) })
	stop = func() { cancel(); running.Wait() }
	t.Cleanup(stop)
	return p, stop
}

func waitUntil(t *testing.T, what string, done func() bool) {
	t.Helper()
	for tick, end := time.Tick(10*time.Millisecond), time.Now().Add(3*componenttest.Timeout); !done(); <-tick {
		if time.Now().After(end) {
			t.Fatalf("timeout while waiting for %s", what)
		}
	}
}

func TestAllowedInsecureCipherSuitesAreNoDefect(t *testing.T) {
	sources := toSources(`otelcol.exporter.otlphttp "a" {
		client { endpoint = "https://a"; tls { cipher_suites = ["TLS_RSA_WITH_AES_128_GCM_SHA256"]; include_insecure_cipher_suites = true } }
	}`)
	config := pipeline.Config{Kinds: All(), Env: component.Env{Dir: t.TempDir()}}
	if warnings, err := pipeline.Check(config, sources); err != nil || warnings != nil {
		t.Errorf("got %v, and the warnings %v", err, warnings)
	}
}

// The components are loaded but not run, so that none connects anywhere.
func TestADefectMakesOnlyItsComponentUnhealthy(t *testing.T) {
	const unset, scheme, missing = "DIVVY_IS_NOT_SET is not set", "must begin with http:// or https://", "/none/a.pem does not exist yet"
	for _, c := range []struct{ kind, body, want string }{
		{"prometheus.remote_write", `endpoint { url = UNSET }; endpoint { url = "http://a" }; endpoint { url = UNSET }`, unset},
		{"prometheus.remote_write", `endpoint { url = "127.0.0.1:9090/write" }`, scheme},
		{"prometheus.remote_write", `endpoint { url = "https://a"; tls_config { ca_file = FILE } }`, missing},
		{"loki.write", `endpoint { url = "https://a"; tls_config { ca_pem = "CA" } }`, "endpoint > tls_config > ca_pem: "},
		{"loki.source.api", `forward_to = []; http { tls { cert_pem = "a"; key_pem = "b" } }`, "any PEM data"},
		{"loki.write", `endpoint { url = "loki:3100/api/v1/push" }`, "endpoint > url: it " + scheme},
		{"loki.write", `endpoint { url = "http://a"; oauth2 { client_id = "a"; client_secret = "b"; token_url = "a/token" } }`, "oauth2 > token_url: it " + scheme},
		{"pyroscope.write", `endpoint { url = "shop" }`, scheme},
		{"otelcol.exporter.otlp", `client { endpoint = "a:1"; tls { ca_pem = "CA" } }`, "ca_pem: "},
		{"otelcol.exporter.otlphttp", `client { endpoint = "https://a"; tls { cipher_suites = ["x"] } }`, "cipher_suites: "},
		{"otelcol.exporter.otlphttp", `client { endpoint = "https://a"; tls { curve_preferences = ["x"] } }`, "curve_preferences: "},
		{"otelcol.exporter.otlphttp", `client { endpoint = "https://a"; headers = {"X Key" = "a"} }`, `"X Key" or its value cannot be sent`},
		{"otelcol.receiver.otlp", `http { endpoint = "http://127.0.0.1:4318" }; output { }`, "is not a host and a port"},
		{"otelcol.receiver.otlp", `http { endpoint = "127.0.0.1:4318/v1" }; output { }`, "no valid port"},
		{"otelcol.receiver.otlp", `grpc { transport = "udp" }; output { }`, "has no connections"},
		{"otelcol.receiver.otlp", `grpc { endpoint = ":4318" }; http { endpoint = ":4318" }; output { }`, "the same endpoint"},
		{"otelcol.receiver.fluentforward", `endpoint = "127.0.0.1"; output { }`, "is not a host and a port"},
		{"loki.source.api", `forward_to = []; http { listen_address = "127.0.0.1:80" }`, "neither an IP address nor a name"},
		{"loki.source.gelf", `forward_to = []; listen_address = "127.0.0.1:99999"`, "no valid port"},
		{"loki.source.syslog", `forward_to = []; listener { address = "127.0.0.1 :514" }`, "neither an IP address nor a name"},
		{"prometheus.exporter.statsd", `listen_udp = ":99999"`, "no valid port"},
		{"otelcol.exporter.otlp", `client { endpoint = UNSET }`, unset},
		{"otelcol.exporter.otlp", `client { endpoint = "http://tempo:3200/some/path" }`, "has a path"},
		{"otelcol.exporter.otlp", `client { endpoint = "a:1"; tls { ca_file = FILE } }`, missing},
		{"otelcol.exporter.otlphttp", `client { endpoint = UNSET }`, unset},
		{"otelcol.exporter.otlphttp", `logs_endpoint = "loki:3100"; client { endpoint = "unused" }`, "logs_endpoint: it " + scheme},
		{"otelcol.exporter.loadbalancing", `resolver { static { hostnames = [UNSET] } }; protocol { otlp { client { } } }`, unset},
		{"otelcol.auth.oauth2", `client_id = "a"; client_secret = "b"; token_url = UNSET`, unset},
		{"otelcol.receiver.otlp", `http { tls { cert_file = FILE; key_file = FILE } }; output { }`, missing},
		{"mimir.rules.kubernetes", `address = "mimir:8080"`, scheme},
		{"loki.rules.kubernetes", `address = UNSET`, unset},
		{"prometheus.scrape", `targets = []; forward_to = []; tls_config { ca_file = FILE }`, missing},
		{"loki.source.syslog", `forward_to = []; listener { address = "127.0.0.1:0"; tls_config { cert_file = FILE; key_file = FILE } }`, missing},
		{"discovery.http", `url = "ftp://x"`, scheme},
		{"discovery.http", `url = "http://"`, "must name a host"},
		{"discovery.kubernetes", `role = "pod"; api_server = "x"`, scheme},
		{"loki.source.kubernetes_events", `forward_to = []; client { api_server = "x" }`, scheme},
		{"prometheus.operator.probes", `forward_to = []; client { api_server = "x" }`, scheme},
		{"discovery.http", `url = "127.0.0.1:8080/sd"`, scheme},
		{"discovery.eureka", `server = "127.0.0.1:8761"`, scheme},
		{"discovery.docker", `host = UNSET`, unset},
		{"discovery.consul", `server = UNSET`, unset},
		{"prometheus.exporter.kafka", `kafka_uris = [UNSET]`, unset},
		{"prometheus.exporter.mssql", `connection_string = UNSET`, unset},
		{"prometheus.remote_write", `endpoint { url = "http://" + UNSET + ":" + UNSET + "/push" }`, "must name a host"},
		{"remote.http", `url = "x"`, scheme},
		{"prometheus.exporter.apache", `scrape_uri = UNSET`, unset},
		{"prometheus.exporter.consul", `server = UNSET`, unset},
		{"prometheus.exporter.redis", `redis_addr = UNSET`, unset},
		{"prometheus.exporter.elasticsearch", `ca = FILE`, missing},
	} {
		body := strings.NewReplacer("UNSET", `sys.env("DIVVY_IS_NOT_SET")`, "FILE", `"/none/a.pem"`).Replace(c.body)
		sources := toSources(fmt.Sprintf("%s \"a\" {\n%s\n}", c.kind, body))
		config := pipeline.Config{Kinds: All(), Env: component.Env{Dir: t.TempDir()}}
		if warnings, err := pipeline.Check(config, sources); err != nil || (c.want != missing && (warnings == nil || !strings.Contains(warnings.Error(), c.want))) {
			t.Errorf("validate %s { %s }: %v, and the warnings %v", c.kind, c.body, err, warnings)
		}
		p := pipeline.New(config)
		if err := p.Load(sources); err != nil {
			t.Errorf("load %s { %s }: %v", c.kind, c.body, err)
		} else if h := p.Components()[0].Health; h.State != component.Unhealthy || !strings.Contains(h.Message, c.want) {
			t.Errorf("%s { %s } is %s: %s; want %q", c.kind, c.body, h.State, h.Message, c.want)
		}
	}
}

func TestASignalEndpointReplacesTheEndpoint(t *testing.T) {
	sources := toSources(`otelcol.exporter.otlphttp "a" { metrics_endpoint = "http://a/v1/metrics"; client { endpoint = "unused" } }`)
	if warnings, err := pipeline.Check(pipeline.Config{Kinds: All()}, sources); err != nil || warnings != nil {
		t.Errorf("got %v, and the warnings %v", err, warnings)
	}
}

// sendItems sends items of each signal, and returns their names.
func sendItems(t *testing.T, listen string, first, count int) (names []string) {
	t.Helper()
	for i := first; i < first+count; i++ {
		for signal, format := range itemFormats {
			name := fmt.Sprintf("item_%s_%d_end", signal, i)
			waitUntil(t, "the receiver", func() bool {
				return postItem("http://"+listen+"/v1/"+signal, fmt.Appendf(nil, format, name, time.Now().UnixNano()))
			})
			names = append(names, name)
		}
	}
	return names
}

func (r *itemReceiver) checkOnce(t *testing.T, names []string) {
	t.Helper()
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, name := range names {
		if n := r.counts[name]; n != 1 {
			t.Errorf("%s has arrived %d times", name, n)
		}
	}
}

// The URL is lost during an outage, and returns with a reload.
func TestDataWaitsForAUsableURL(t *testing.T) {
	t.Parallel()
	receiver := &itemReceiver{counts: map[string]int{}}
	listen := fmt.Sprint("127.0.0.1:", testnet.ReservePort(t))
	dir := t.TempDir()
	server := httptest.NewServer(receiver)
	defer server.Close()
	withURL := func(url string) string {
		return strings.NewReplacer("LISTEN", listen, "URL", url, "VERSION", "1").Replace(writersConfig)
	}
	var p *pipeline.Pipeline
	var accepted []string
	stop := func() {}
	for i, url := range []string{server.URL, "", server.Listener.Addr().String()} {
		stop()
		p, stop = runConfig(t, dir, withURL(url))
		accepted = append(accepted, sendItems(t, listen, 10*i, 10)...)
	}
	receiver.up.Store(true)
	if err := p.Load(toSources(withURL(server.URL))); err != nil {
		t.Fatal(err)
	}
	if err := p.Load(toSources(withURL(""))); err == nil || !strings.Contains(err.Error(), "loki.write.a would stop working") {
		t.Errorf("a reload without a URL returns %v", err)
	}
	accepted = append(accepted, sendItems(t, listen, 30, 10)...)
	waitUntil(t, "all items", func() bool { return receiver.hasAll(accepted) })
	stop()
	receiver.checkOnce(t, accepted)
	if left, _ := filepath.Glob(filepath.Join(dir, "*", "without-url*")); len(left) > 0 {
		t.Errorf("the queues %q remain", left)
	}
}

func TestComponentsWorkOnceTheirCertificateExists(t *testing.T) {
	t.Parallel()
	receiver, listen := &itemReceiver{counts: map[string]int{}}, fmt.Sprint("127.0.0.1:", testnet.ReservePort(t))
	receiver.up.Store(true)
	server := httptest.NewTLSServer(receiver)
	defer server.Close()
	file := filepath.Join(t.TempDir(), "ca.pem")
	config := strings.NewReplacer("LISTEN", listen, "URL", server.URL, "VERSION", "1",
		"endpoint {", `endpoint { tls_config { ca_file = FILE }; `, "client {", `client { tls { ca_file = FILE }; `).Replace(writersConfig + `
discovery.http "deferred" { url = "URL"; tls_config { ca_file = FILE } }
discovery.relabel "dependant" { targets = array.concat(discovery.http.deferred.targets, [{a = "b"}]) }
prometheus.scrape "deferred" { targets = []; forward_to = []; tls_config { ca_file = FILE } }`)
	p, stop := runConfig(t, t.TempDir(), strings.ReplaceAll(config, "FILE", fmt.Sprintf("%q", file)))
	isHealthy := func(id string) func() bool {
		return func() bool { c, _ := p.Component(id); return c.Health.State == component.Healthy }
	}
	accepted := sendItems(t, listen, 0, 10)
	waitUntil(t, "the dependant of a deferred component", isHealthy("discovery.relabel.dependant"))
	if err := os.WriteFile(file, nil, 0o600); err != nil { // as by a redirection of the shell
		t.Fatal(err)
	}
	waitUntil(t, "the empty file", func() bool {
		c, _ := p.Component("prometheus.scrape.deferred")
		return !strings.Contains(c.Health.Message, "does not exist")
	})
	if err := os.WriteFile(file, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}), 0o600); err != nil {
		t.Fatal(err)
	}
	waitUntil(t, "all items", func() bool { return receiver.hasAll(accepted) })
	for _, id := range append([]string{"prometheus.scrape.deferred"}, writerIDs...) {
		waitUntil(t, id, isHealthy(id))
	}
	stop()
	receiver.checkOnce(t, accepted)
}
