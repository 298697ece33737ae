package receivers

import (
	"context"
	"sync"

	"go.opentelemetry.io/collector/component"
	"go.opentelemetry.io/collector/consumer"
	"go.opentelemetry.io/collector/receiver"
	"go.opentelemetry.io/collector/receiver/otlpreceiver"
	"go.opentelemetry.io/collector/receiver/receiverhelper"

	"github.com/divvy-collector/divvy/base/memory"
	"github.com/divvy-collector/divvy/otel"
	"github.com/divvy-collector/divvy/otel/servers"
	"github.com/divvy-collector/divvy/otel/wire"
)

// An otlpReceiver receives OTLP. It has the configuration and the metrics of the collector's
// receiver, but runs on the servers of package servers.
type otlpReceiver struct {
	cfg        *otlpreceiver.Config
	grpc, http *receiverhelper.ObsReport

	metrics consumer.Metrics // each consumer is nil if its signal is not accepted
	logs    consumer.Logs
	traces  consumer.Traces

	startOnce sync.Once
	servers.Servers
}

// OTLP returns a factory for a single OTLP receiver.
func OTLP() receiver.Factory {
	in := &otlpReceiver{}
	upstream := otlpreceiver.NewFactory()

	createMetrics := func(
		_ context.Context, s receiver.Settings, cfg component.Config, next consumer.Metrics,
	) (receiver.Metrics, error) {
		in.metrics = next
		return in, in.configureOnce(s, cfg)
	}

	createLogs := func(
		_ context.Context, s receiver.Settings, cfg component.Config, next consumer.Logs,
	) (receiver.Logs, error) {
		in.logs = next
		return in, in.configureOnce(s, cfg)
	}

	createTraces := func(
		_ context.Context, s receiver.Settings, cfg component.Config, next consumer.Traces,
	) (receiver.Traces, error) {
		in.traces = next
		return in, in.configureOnce(s, cfg)
	}

	return otel.OverlappingFactory{Factory: receiver.NewFactory(upstream.Type(), upstream.CreateDefaultConfig,
		receiver.WithMetrics(createMetrics, upstream.MetricsStability()),
		receiver.WithLogs(createLogs, upstream.LogsStability()),
		receiver.WithTraces(createTraces, upstream.TracesStability()),
	)}
}

// configureOnce is called for each signal. Only the first call has an effect.
func (in *otlpReceiver) configureOnce(s receiver.Settings, cfg component.Config) (err error) {
	if in.cfg != nil {
		return nil
	}

	in.cfg = cfg.(*otlpreceiver.Config)
	in.Telemetry = s.TelemetrySettings

	in.grpc, err = newObsReport(s, "grpc")
	if err != nil {
		return err
	}
	in.http, err = newObsReport(s, "http")
	return err
}

// newObsReport returns the collector's standard metrics of a receiver, for one transport.
func newObsReport(s receiver.Settings, transport string) (*receiverhelper.ObsReport, error) {
	return receiverhelper.NewObsReport(receiverhelper.ObsReportSettings{
		ReceiverID:             s.ID,
		Transport:              transport,
		ReceiverCreateSettings: s,
	})
}

// listSignals returns the signals that have a consumer.
func (in *otlpReceiver) listSignals() (list []wire.Signal) {
	for i, used := range [...]bool{in.metrics != nil, in.logs != nil, in.traces != nil} {
		if used {
			list = append(list, wire.Signals[i])
		}
	}
	return list
}

// Start listens on all ports, or on none. It is called for each signal.
func (in *otlpReceiver) Start(ctx context.Context, h component.Host) (err error) {
	in.startOnce.Do(func() {
		in.Servers.Start(ctx, h)

		if cfg := in.cfg.Protocols.GRPC.Get(); cfg != nil {
			err = in.ServeGRPC(cfg, in.listMethods()...)
		}
		if cfg := in.cfg.Protocols.HTTP.Get(); cfg != nil && err == nil {
			err = in.serveHTTP(cfg)
		}
	})
	return err
}

// listMethods returns the gRPC methods of the signals that have a consumer.
func (in *otlpReceiver) listMethods() (methods []servers.Method) {
	for _, signal := range in.listSignals() {
		handle := func(ctx context.Context, body []byte, reserved *memory.Reservation) ([]byte, error) {
			invalid, err := in.consumeRequest(ctx, otlpRequest{signal: signal, body: body, report: in.grpc}, reserved)
			return encodeResponse(invalid), err
		}
		methods = append(methods, servers.Method{Name: signal.Method(), Handle: handle})
	}
	return methods
}
