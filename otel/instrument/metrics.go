// Package instrument connects the logs and metrics of the collector's components, which use zap and
// the OpenTelemetry SDK, to divvy's slog.Logger and Prometheus registry.
package instrument

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"
	"go.opentelemetry.io/collector/component"
	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/otel/attribute"
	bridge "go.opentelemetry.io/otel/exporters/prometheus"
	api "go.opentelemetry.io/otel/metric"
	nometrics "go.opentelemetry.io/otel/metric/noop"
	"go.opentelemetry.io/otel/sdk/metric"
	"go.opentelemetry.io/otel/sdk/resource"
	notraces "go.opentelemetry.io/otel/trace/noop"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"github.com/divvy-collector/divvy/base/accounting"
)

// Config selects where a component logs, and which metrics it has.
type Config struct {
	Log      *slog.Logger
	Registry prometheus.Registerer
	Ledger   *accounting.Ledger // receives the errors that libraries only log; may be nil
	Detail   bool               // request metrics have a series for each peer
	Stored   bool               // the metrics with FailedPrefix are omitted
}

// FailedPrefix is the prefix of the metrics that count undelivered items. The collector's exporters
// count each failed attempt, which would fire alerts while the data is safe on disk. A Store counts
// only dropped items.
const FailedPrefix = "otelcol_exporter_send_failed_"

// FailedHelp describes the metrics with FailedPrefix.
const FailedHelp = "Items that were dropped, by reason: the receiver's response, or unreadable."

// ownScope is the name of the meter of divvy's exporters.
const ownScope = "divvy"

// InitCounters creates the series of sent and of failed items with equal attributes. Alloy's alerts add their
// rates, so they have no result without this pair. The failures themselves are in series with a reason.
func InitCounters(provider api.MeterProvider, items string, attributes api.AddOption) {
	for _, prefix := range []string{SentPrefix, FailedPrefix} {
		if counter, err := provider.Meter(ownScope).Int64Counter(prefix + items); err == nil {
			counter.Add(context.Background(), 0, attributes)
		}
	}
}

// NewNopTelemetry returns settings that discard a component's logs, metrics and traces.
func NewNopTelemetry() component.TelemetrySettings {
	return component.TelemetrySettings{
		Logger:         zap.NewNop(),
		TracerProvider: notraces.NewTracerProvider(),
		MeterProvider:  nometrics.NewMeterProvider(),
		Resource:       pcommon.NewResource(),
	}
}

// dropPeerAttributes removes the attributes of request metrics that have a value for each sender.
var dropPeerAttributes = attribute.NewDenyKeysFilter(
	"net.sock.peer.addr", "net.sock.peer.port", "network.peer.address", "network.peer.port",
	"client.address", "client.port", "http.client_ip",
	"server.address", "server.port", "net.host.name", "net.host.port", "http.host",
)

// Metrics that divvy's exporters share with the collector's. A registry requires a single
// description for each name, so newMetricView sets it.
const (
	SentPrefix = "otelcol_exporter_sent_"
	InFlight   = "otelcol_exporter_in_flight_requests"
)

// newMetricView returns the view that selects a component's metrics and their attributes.
func newMetricView(c Config) metric.View {
	return func(i metric.Instrument) (metric.Stream, bool) {
		s := metric.Stream{Name: i.Name, Description: i.Description, Unit: i.Unit}
		if !c.Detail {
			s.AttributeFilter = dropPeerAttributes
		}
		if c.Stored && strings.HasPrefix(i.Name, FailedPrefix) && i.Scope.Name != ownScope {
			s.Aggregation = metric.AggregationDrop{}
		}

		switch {
		case strings.HasPrefix(i.Name, SentPrefix):
			s.Description = "Items that the receiver has accepted."
		case strings.HasPrefix(i.Name, FailedPrefix):
			s.Description = FailedHelp
		case i.Name == InFlight:
			s.Description = "Requests in flight."
		}
		return s, true
	}
}

// NewTelemetry returns the logger and the meter provider of a component. unregister removes its
// metrics from the registry.
func NewTelemetry(c Config) (t component.TelemetrySettings, unregister func(), err error) {
	t = NewNopTelemetry()
	t.Logger = zap.New(zapcore.NewTee(NewZapLogger(c.Log).Core(), statementCounter{c.Ledger}, newFaultRecorder(c.Ledger)))

	p := &collectorProxy{Registerer: c.Registry}
	reader, err := bridge.New(bridge.WithRegisterer(p), bridge.WithoutScopeInfo(), bridge.WithoutTargetInfo())
	if err != nil {
		return t, p.detach, fmt.Errorf("register metrics: %w", err)
	}

	t.MeterProvider = metric.NewMeterProvider(
		metric.WithReader(reader),
		metric.WithResource(resource.Empty()),
		metric.WithView(newMetricView(c)),
	)

	p.active.Store(&p.registered) // the library registers its collector before that is complete
	return t, p.detach, nil
}

// A collectorProxy is registered in place of an unchecked collector, because a registry cannot
// unregister such a collector.
type collectorProxy struct {
	prometheus.Registerer
	registered prometheus.Collector
	active     atomic.Pointer[prometheus.Collector]
}

// Register registers the proxy in place of c.
func (p *collectorProxy) Register(c prometheus.Collector) error {
	p.registered = c
	return p.Registerer.Register(p)
}

// Describe sends no descriptions, which makes the collector unchecked.
func (*collectorProxy) Describe(chan<- *prometheus.Desc) {}

// Collect sends the metrics of the collector until detach is called.
func (p *collectorProxy) Collect(to chan<- prometheus.Metric) {
	if c := p.active.Load(); c != nil {
		(*c).Collect(to)
	}
}

func (p *collectorProxy) detach() { p.active.Store(nil) }
