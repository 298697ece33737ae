package exporters

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"runtime"

	"github.com/open-telemetry/opentelemetry-collector-contrib/exporter/prometheusexporter"
	"go.opentelemetry.io/collector/component"
	"go.opentelemetry.io/collector/config/confighttp"
	"go.opentelemetry.io/collector/config/configmiddleware"
	"go.opentelemetry.io/collector/config/confignet"
	"go.opentelemetry.io/collector/exporter"
	"go.opentelemetry.io/collector/extension/extensionmiddleware"
	"go.opentelemetry.io/collector/pdata/pmetric"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/otel/memorylimit"
	"github.com/divvy-collector/divvy/otel/servers"
)

// PrometheusServer returns the factory of the Collector's exporter prometheus. Its page is served on
// the sockets of an servers.Host, so that the port stays open during a reload and has the limits
// of all listeners. newAdapt returns a function that adds the selected attributes of a resource to
// its points, and renames colliding ones.
func PrometheusServer(newAdapt func(*prometheusexporter.Config) func(pmetric.ResourceMetrics)) exporter.Factory {
	upstream := prometheusexporter.NewFactory()

	create := func(ctx context.Context, set exporter.Settings, c component.Config) (exporter.Metrics, error) {
		cfg := *c.(*prometheusexporter.Config)
		e := &prometheusServer{config: cfg.ServerConfig, adapt: newAdapt(&cfg)}
		e.servers.Telemetry = set.TelemetrySettings

		set.Logger = zap.New(zapcore.NewTee(set.Logger.Core(), e.errors.newCore()))

		// Upstream would overwrite the attributes of points, so e.adapt promotes those of resources.
		cfg.ResourceConstantLabels.Included = nil
		cfg.ResourceConstantLabels.Excluded = nil

		cfg.ServerConfig = newUnusedServerConfig()
		var err error
		e.Metrics, err = upstream.CreateMetrics(ctx, set, &cfg)
		if err != nil {
			return nil, fmt.Errorf("create exporter: %w", err)
		}
		return memorylimit.LimitExported(e, 2*cfg.MetricExpiration), nil // upstream sweeps at that interval
	}

	return exporter.NewFactory(upstream.Type(), upstream.CreateDefaultConfig,
		exporter.WithMetrics(create, upstream.MetricsStability()))
}

// A prometheusServer serves the page of an upstream exporter.
type prometheusServer struct {
	exporter.Metrics
	config  confighttp.ServerConfig
	adapt   func(pmetric.ResourceMetrics)
	errors  errorCounter
	servers servers.Servers
}

// Start starts the upstream exporter, and returns once its page is served.
func (e *prometheusServer) Start(ctx context.Context, host component.Host) error {
	e.errors.ledger = accounting.FromContext(ctx)

	capture := &handlerCapture{}
	if err := e.Metrics.Start(ctx, capture); err != nil {
		return fmt.Errorf("start exporter: %w", err)
	}

	e.servers.Start(ctx, host)
	return e.servers.ServeHTTP(&e.config, capture.handler)
}

// ConsumeMetrics renames colliding attributes, and gives exponential histograms without a sum the
// sum 0. Upstream would not serve these series.
func (e *prometheusServer) ConsumeMetrics(ctx context.Context, d pmetric.Metrics) error {
	for _, r := range d.ResourceMetrics().All() {
		e.adapt(r)

		for _, s := range r.ScopeMetrics().All() {
			for _, m := range s.Metrics().All() {
				if m.Type() == pmetric.MetricTypeExponentialHistogram {
					for _, p := range m.ExponentialHistogram().DataPoints().All() {
						p.SetSum(p.Sum())
					}
				}
			}
		}
	}
	return e.Metrics.ConsumeMetrics(ctx, d)
}

// Shutdown waits for the scrapes in progress, and stops the upstream exporter.
func (e *prometheusServer) Shutdown(ctx context.Context) error {
	return errors.Join(e.servers.Shutdown(ctx), e.Metrics.Shutdown(ctx))
}

// newUnusedServerConfig returns the settings for the upstream exporter's own server. That exporter
// accepts no listener and always opens one, so it gets an address that is not on the network. This
// can go when upstream exports its handler.
func newUnusedServerConfig() confighttp.ServerConfig {
	cfg := confighttp.NewDefaultServerConfig()
	cfg.Middlewares = []configmiddleware.Config{{ID: captureID}}

	cfg.NetAddr.Endpoint = "127.0.0.1:0"
	if runtime.GOOS == "linux" { // an abstract socket needs neither a port nor a writable directory
		cfg.NetAddr.Transport = confignet.TransportTypeUnix
		cfg.NetAddr.Endpoint = "@divvy-unused-" + rand.Text()
	}
	return cfg
}

var captureID = component.MustNewID("capture")

// A handlerCapture is a middleware that removes the handler from a server, which then responds with
// 404 to every request. It is also the host that provides this middleware.
type handlerCapture struct {
	component.StartFunc
	component.ShutdownFunc
	handler http.Handler
}

// GetExtensions implements component.Host.
func (c *handlerCapture) GetExtensions() map[component.ID]component.Component {
	return map[component.ID]component.Component{captureID: c}
}

// GetHTTPHandler implements extensionmiddleware.HTTPServer.
func (c *handlerCapture) GetHTTPHandler(context.Context) (extensionmiddleware.WrapHTTPHandlerFunc, error) {
	return func(_ context.Context, handler http.Handler) (http.Handler, error) {
		c.handler = handler
		return http.NotFoundHandler(), nil
	}, nil
}
