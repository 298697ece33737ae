package otelserver

import (
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/prometheus/client_golang/prometheus"
	"go.opentelemetry.io/collector/client"
	"go.opentelemetry.io/collector/component"
	"go.opentelemetry.io/collector/config/confighttp"
	"go.opentelemetry.io/collector/config/configopaque"
	"go.opentelemetry.io/collector/config/configoptional"

	"github.com/divvy-collector/divvy/internal/otel/instrument"
)

// A bareHost has no extensions. Its other methods must not be called.
type bareHost struct{ Host }

func (bareHost) GetExtensions() map[component.ID]component.Component { return nil }

// echoRequest responds with the client's address and the body.
func echoRequest(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		http.Error(w, err.Error(), http.StatusRequestEntityTooLarge)
		return
	}

	if len(body) > 0 {
		fmt.Fprintf(w, "%v %s", client.FromContext(r.Context()).Addr, body)
	}
}

func newEchoHandler(t *testing.T, cfg confighttp.ServerConfig, detail bool) (http.Handler, *prometheus.Registry) {
	t.Helper()
	registry := prometheus.NewRegistry()
	log := slog.New(slog.DiscardHandler)
	telemetry, _, err := instrument.NewTelemetry(instrument.Config{Log: log, Registry: registry, Detail: detail})
	if err != nil {
		t.Fatal(err)
	}

	mux := http.NewServeMux()
	mux.HandleFunc("/v1/metrics", echoRequest)
	mux.HandleFunc("POST /v1/{signal}/more", echoRequest)

	s := &Servers{Telemetry: telemetry, host: bareHost{}, ctx: t.Context()}
	server, err := s.newHTTPServer(&cfg, mux)
	if err != nil {
		t.Fatal(err)
	}
	return server.Handler, registry
}

// sendRequests returns a line for the response to each of several requests.
func sendRequests(handler http.Handler) (responses []string) {
	send := func(method, url, body string, edit func(*http.Request)) {
		r := httptest.NewRequest(method, url, strings.NewReader(body))
		if edit != nil {
			edit(r)
		}

		w := httptest.NewRecorder()
		handler.ServeHTTP(w, r)
		responses = append(responses, fmt.Sprint(w.Code, w.Header(), w.Body))
	}

	send("POST", "/v1/metrics", "text", nil)
	send("POST", "/v1/metrics", "", nil)
	send("POST", "/v1/metrics", "a body that exceeds the limit", nil)
	send("POST", "/v1/logs/more", "text", nil)
	send("POST", "/unknown", "text", nil)
	send("POST", "https://example.com:4318/v1/metrics", "text", nil)
	send("POST", "/v1/metrics", "text", func(r *http.Request) { r.Proto = "HTTP/2.0" })
	send("POST", "/v1/metrics", "text", func(r *http.Request) { r.RemoteAddr = "[2001:db8::1]:80" })
	send("POST", "/v1/metrics", "text", func(r *http.Request) { r.RemoteAddr = "@" })
	send("POST", "/v1/metrics", "a body that exceeds the limit", func(r *http.Request) { r.ContentLength = -1 })

	// These pass through the middleware, and the second one shares its series with the others.
	send("GET", "/v1/metrics", "", nil)
	send("POST", "/v1/metrics", "\x1f\x8b\x08\x00\x00\x00\x00\x00\x00\x03\x03\x00\x00\x00\x00\x00\x00\x00\x00\x00",
		func(r *http.Request) { r.Header.Set("Content-Encoding", "gzip") })
	return responses
}

// listHistograms returns a line for each series, without the measured durations.
func listHistograms(t *testing.T, registry *prometheus.Registry) (lines []string) {
	t.Helper()
	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}

	for _, family := range families {
		for _, m := range family.Metric {
			h := m.Histogram
			if strings.HasSuffix(family.GetName(), "_seconds") {
				h.SampleSum = nil
				for _, b := range h.Bucket {
					b.CumulativeCount = nil
				}
			}

			h.CreatedTimestamp = nil
			lines = append(lines, fmt.Sprint(family.GetName(), family.GetHelp(), m))
		}
	}
	return lines
}

func TestDirectHandlerMatchesMiddleware(t *testing.T) {
	cfg := confighttp.ServerConfig{MaxRequestBodySize: 20}
	direct, got := newEchoHandler(t, cfg, false)
	other, want := newEchoHandler(t, cfg, false)

	if diff := cmp.Diff(sendRequests(other.(*directHandler).middleware), sendRequests(direct)); diff != "" {
		t.Errorf("responses (-middleware +direct):\n%s", diff)
	}

	expected := listHistograms(t, want)
	if diff := cmp.Diff(expected, listHistograms(t, got)); diff != "" || len(expected) == 0 {
		t.Errorf("%d series (-middleware +direct):\n%s", len(expected), diff)
	}
}

func TestConfiguredMiddlewareGetsAllRequests(t *testing.T) {
	f := func(cfg confighttp.ServerConfig, detail bool) {
		t.Helper()
		handler, _ := newEchoHandler(t, cfg, detail)
		if _, isDirect := handler.(*directHandler); isDirect {
			t.Error("requests bypass the middleware")
		}
	}

	f(confighttp.ServerConfig{}, true)
	f(confighttp.ServerConfig{IncludeMetadata: true}, false)
	f(confighttp.ServerConfig{CompressionAlgorithms: []string{"gzip"}}, false)
	f(confighttp.ServerConfig{ResponseHeaders: configopaque.MapList{{Name: "a", Value: "b"}}}, false)
	f(confighttp.ServerConfig{CORS: configoptional.Some(confighttp.CORSConfig{AllowedOrigins: []string{"*"}})}, false)

	authenticated := confighttp.ServerConfig{CompressionAlgorithms: []string{""}}
	authenticated.Auth = configoptional.Some(confighttp.AuthConfig{})
	if !needsMiddleware(&authenticated) {
		t.Error("requests bypass authentication")
	}
}
