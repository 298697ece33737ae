package adapter

import (
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// NewServerForRoutes returns a Server with a handler for each pattern of an http.ServeMux. The names of
// its metrics begin with prefix.
func NewServerForRoutes(env component.Env, prefix string, s ServerSettings, handlers map[string]http.Handler) (*Server, error) {
	inflight := promauto.With(env.Registry).NewGaugeVec(prometheus.GaugeOpts{
		Name: prefix + "_inflight_requests",
		Help: "Requests that are being served.",
	}, []string{"method", "route"})

	mux := http.NewServeMux()
	routes := map[string]string{}
	for pattern, h := range handlers {
		method, path, _ := strings.Cut(pattern, " ")
		routes[path] = strings.ReplaceAll(strings.Trim(path, "/-"), "/", "_")
		mux.Handle(pattern, promhttp.InstrumentHandlerInFlight(inflight.WithLabelValues(method, routes[path]), h))
	}

	m, err := NewServerMetrics(env.Registry, prefix, routes)
	if err != nil {
		return nil, fmt.Errorf("register server metrics: %w", err)
	}

	server, err := NewServer(env.Log, s, m, mux)
	if err != nil {
		return nil, err
	}
	server.Memory = env.Memory
	return server, nil
}

// ServeReady responds to a readiness probe.
func ServeReady(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "ready") }

// DescribeSource returns the Server as a source of logs that has forwarded the given number of lines.
func (v *Server) DescribeSource(lines int64) status.Source {
	h := v.Health()
	s := status.Source{Name: "http " + v.Address(), Lines: lines, Open: h.State == component.Healthy}
	if h.State == component.Unhealthy {
		s.Err = h.Message
	}
	return s
}
