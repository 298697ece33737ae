package otelcol

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"github.com/divvy-collector/divvy/base/accounting"
	kinds "github.com/divvy-collector/divvy/pipeline/component"
)

const defaultHealthCheckEndpoint = "localhost:13133"

// extensionHealthCheck returns the component type otelcol.extension.health_check.
func extensionHealthCheck() kinds.Kind {
	return kinds.Of[healthCheckArguments, kinds.None]("otelcol.extension.health_check", newHealthCheck).
		As(accounting.RoleAuxiliary).Listens()
}

// healthCheckArguments are the arguments of otelcol.extension.health_check.
type healthCheckArguments struct {
	Endpoint string        `alloy:"endpoint,attr,optional" check:"host and port"`
	Path     string        `alloy:"path,attr,optional"`
	Bodies   *healthBodies `alloy:"response_body,block,optional"`
	TLS      *serverTLS    `alloy:"tls,block,optional"`
}

// healthBodies is the response_body block.
type healthBodies struct {
	Healthy   string `alloy:"healthy,attr,optional"`
	Unhealthy string `alloy:"unhealthy,attr,optional"`
}

// SetToDefault sets the documented defaults.
func (a *healthCheckArguments) SetToDefault() {
	*a = healthCheckArguments{Endpoint: defaultHealthCheckEndpoint, Path: "/"}
}

// Validate returns all argument errors, joined.
func (a *healthCheckArguments) Validate() error {
	err := checkEndpointHasPort(a.Endpoint, defaultHealthCheckEndpoint)
	if !strings.HasPrefix(a.Path, "/") {
		err = errors.Join(err, fmt.Errorf("path %q must start with a slash", a.Path))
	}
	return err
}

func newHealthCheck(env kinds.Env, args healthCheckArguments) (kinds.Instance[healthCheckArguments], error) {
	started := time.Now()

	// The Collector exits if a receiver cannot start, and rollouts rely on that. A receiver that a reload adds
	// must not fail the probes of all running pods.
	var hasListened atomic.Bool
	isReady := func() bool {
		isStopping := env.IsShuttingDown != nil && env.IsShuttingDown()
		if isStopping || (env.IsReady != nil && !env.IsReady()) {
			return false
		}

		if env.HaveReceiversListened == nil || env.HaveReceiversListened() {
			hasListened.Store(true)
		}
		return hasListened.Load()
	}

	return newExtensionServer(env, args, func(a healthCheckArguments) portSettings {
		handler := healthHandler{path: a.Path, bodies: a.Bodies, started: started, isReady: isReady}
		return portSettings{endpoint: a.Endpoint, handler: handler, tls: a.TLS}
	})
}

// A healthHandler responds to probes as the Collector's extension health_check does.
type healthHandler struct {
	path    string
	bodies  *healthBodies // nil: a healthReport
	started time.Time
	isReady func() bool
}

// A healthReport is the default body of a response.
type healthReport struct {
	Status  string    `json:"status"`
	UpSince time.Time `json:"upSince"`
	Uptime  string    `json:"uptime"`
}

func (h healthHandler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if !h.servesPath(r.URL.Path) {
		http.NotFound(w, r)
		return
	}

	isReady := h.isReady()
	if h.bodies == nil {
		w.Header().Set("Content-Type", "application/json")
	}
	if !isReady {
		w.WriteHeader(http.StatusServiceUnavailable)
	}
	_, _ = io.WriteString(w, h.formatBody(isReady))
}

// servesPath reports whether path is the configured one, or below a configured one that ends with a
// slash.
func (h healthHandler) servesPath(path string) bool {
	if strings.HasSuffix(h.path, "/") {
		return strings.HasPrefix(path+"/", h.path)
	}
	return path == h.path
}

func (h healthHandler) formatBody(isReady bool) string {
	switch {
	case h.bodies != nil && isReady:
		return h.bodies.Healthy
	case h.bodies != nil:
		return h.bodies.Unhealthy
	}

	report := healthReport{Status: "Server not available"}
	if isReady {
		report = healthReport{Status: "Server available", UpSince: h.started, Uptime: time.Since(h.started).String()}
	}

	text, _ := json.Marshal(report) // it fails only after the year 9999
	return string(text)
}
