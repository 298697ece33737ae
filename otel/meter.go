package otel

import (
	"fmt"
	"strings"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"
	"go.opentelemetry.io/collector/component"
	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/otel/attribute"
	bridge "go.opentelemetry.io/otel/exporters/prometheus"
	nometrics "go.opentelemetry.io/otel/metric/noop"
	"go.opentelemetry.io/otel/sdk/metric"
	"go.opentelemetry.io/otel/sdk/resource"
	notraces "go.opentelemetry.io/otel/trace/noop"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
)

// newNopTelemetry returns what a component may use that is not to be heard of.
func newNopTelemetry() component.TelemetrySettings {
	return component.TelemetrySettings{
		Logger: zap.NewNop(), TracerProvider: notraces.NewTracerProvider(),
		MeterProvider: nometrics.NewMeterProvider(), Resource: pcommon.NewResource(),
	}
}

// dropPeerAttributes are attributes of metrics about requests that have a value for each sender.
var dropPeerAttributes = attribute.NewDenyKeysFilter("net.sock.peer.addr", "net.sock.peer.port", "network.peer.address", "network.peer.port",
	"client.address", "client.port", "http.client_ip", "server.address", "server.port", "net.host.name", "net.host.port", "http.host")

// Metrics that our exporters share with those of the library. A registry wants one description
// for each name, so view gives it.
const (
	SentPrefix = "otelcol_exporter_sent_"
	InFlight   = "otelcol_exporter_in_flight_requests"
)

// newMetricView returns which of a component's metrics there are, and with which attributes.
func newMetricView(c Config) metric.View {
	return func(i metric.Instrument) (metric.Stream, bool) {
		s := metric.Stream{Name: i.Name, Description: i.Description, Unit: i.Unit}
		if !c.Detail {
			s.AttributeFilter = dropPeerAttributes
		}
		if c.Stored && strings.HasPrefix(i.Name, failedPrefix) {
			s.Aggregation = metric.AggregationDrop{}
		}
		if strings.HasPrefix(i.Name, SentPrefix) {
			s.Description = "Items that the receiver has taken."
		} else if i.Name == InFlight {
			s.Description = "Requests that are under way."
		}
		return s, true
	}
}

// newTelemetry returns where the component of c logs and counts. What it counted is gone from
// the registry after end.
func newTelemetry(c Config) (t component.TelemetrySettings, unregister func(), err error) {
	t = newNopTelemetry()
	t.Logger = newZapLogger(c.Log)
	if c.Next != nil {
		t.Logger = zap.New(zapcore.NewTee(t.Logger.Core(), statementCounter{c.Next.Flow.Ledger()}))
	}
	p := &collectorProxy{Registerer: c.Registry}
	reader, err := bridge.New(bridge.WithRegisterer(p), bridge.WithoutScopeInfo(), bridge.WithoutTargetInfo())
	if err != nil {
		return t, p.detach, fmt.Errorf("register metrics: %w", err)
	}
	t.MeterProvider = metric.NewMeterProvider(metric.WithReader(reader), metric.WithResource(resource.Empty()), metric.WithView(newMetricView(c)))
	p.active.Store(&p.registered) // the library registers its collector before that is complete
	return t, p.detach, nil
}

// A collectorProxy stands in a registry for a collector that does not know its metrics beforehand:
// a registry never lets go of those.
type collectorProxy struct {
	prometheus.Registerer
	registered prometheus.Collector
	active     atomic.Pointer[prometheus.Collector]
}

// Register registers the passage, which will lead to c.
func (p *collectorProxy) Register(c prometheus.Collector) error {
	p.registered = c
	return p.Registerer.Register(p)
}

// Describe has nothing to say.
func (*collectorProxy) Describe(chan<- *prometheus.Desc) {}

// Collect sends what the collector has, until the end.
func (p *collectorProxy) Collect(to chan<- prometheus.Metric) {
	if c := p.active.Load(); c != nil {
		(*c).Collect(to)
	}
}

func (p *collectorProxy) detach() { p.active.Store(nil) }
