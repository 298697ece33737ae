package otelcol

import (
	"log/slog"
	"net/http"

	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/listener"
	"github.com/divvy-collector/divvy/otel/instrument"
	kinds "github.com/divvy-collector/divvy/pipeline/component"
)

const defaultTelemetryEndpoint = "localhost:8888"

// extensionTelemetry returns the component type otelcol.extension.telemetry.
func extensionTelemetry() kinds.Kind {
	return kinds.Of[telemetryArguments, kinds.None]("otelcol.extension.telemetry", newTelemetry).
		As(accounting.RoleAuxiliary).Listens()
}

// telemetryArguments are the arguments of otelcol.extension.telemetry.
type telemetryArguments struct {
	Endpoint   string `alloy:"endpoint,attr,optional" check:"host and port"`
	IsOptional bool   `alloy:"optional,attr,optional"`
}

// SetToDefault sets the documented defaults.
func (a *telemetryArguments) SetToDefault() {
	*a = telemetryArguments{Endpoint: defaultTelemetryEndpoint}
}

// Validate rejects an endpoint without a port.
func (a *telemetryArguments) Validate() error {
	return checkEndpointHasPort(a.Endpoint, defaultTelemetryEndpoint)
}

func newTelemetry(env kinds.Env, args telemetryArguments) (kinds.Instance[telemetryArguments], error) {
	// OpenMetrics stays disabled, because it has no counters without the suffix _total.
	mux := http.NewServeMux()
	mux.Handle("/metrics", promhttp.HandlerFor(instrument.UseCollectorNames(env.Gatherer), promhttp.HandlerOpts{
		ErrorLog:      slog.NewLogLogger(env.Log.Handler(), slog.LevelError),
		ErrorHandling: promhttp.ContinueOnError,
	}))

	guard := listener.SiteGuard{Hosts: env.Hosts, MonitorPaths: []string{"/metrics"}}
	return newExtensionServer(env, args, func(a telemetryArguments) portSettings {
		return portSettings{endpoint: a.Endpoint, handler: guard.Wrap(mux), isOptional: a.IsOptional}
	})
}
