package otel

import (
	"context"
	"crypto/tls"
	"errors"
	"net/http"
	"sync"

	"go.opentelemetry.io/collector/component"
	"go.opentelemetry.io/collector/config/confighttp"
	"go.opentelemetry.io/collector/consumer"
	"go.opentelemetry.io/collector/receiver"
	"go.opentelemetry.io/collector/receiver/otlpreceiver"
	"go.opentelemetry.io/collector/receiver/receiverhelper"
	"google.golang.org/grpc"

	"github.com/divvy-collector/divvy/internal/memory"
	"github.com/divvy-collector/divvy/otel/wire"
)

// An intake receives OTLP. It has the configuration and the metrics of the library's
// receiver, but gets its ports from the Runner, which keeps them open over a reload.
type intake struct {
	cfg        *otlpreceiver.Config
	set        receiver.Settings
	grpc, http *receiverhelper.ObsReport
	memory     *memory.Account

	metrics consumer.Metrics // nil: not taken; the same holds for the others
	logs    consumer.Logs
	traces  consumer.Traces

	begin, end sync.Once
	servers    sync.WaitGroup
	overGRPC   *grpc.Server // nil: not wanted
	overHTTP   *http.Server // nil: not wanted
}

// An overlapping factory makes receivers that may run beside the one that they replace.
type overlapping struct{ receiver.Factory }

// OTLP returns the factory of one receiver of OTLP.
func OTLP() receiver.Factory {
	in := &intake{}
	library := otlpreceiver.NewFactory()
	return overlapping{receiver.NewFactory(library.Type(), library.CreateDefaultConfig,
		receiver.WithMetrics(func(_ context.Context, s receiver.Settings, cfg component.Config, next consumer.Metrics) (receiver.Metrics, error) {
			in.metrics = next
			return in, in.init(s, cfg)
		}, library.MetricsStability()),
		receiver.WithLogs(func(_ context.Context, s receiver.Settings, cfg component.Config, next consumer.Logs) (receiver.Logs, error) {
			in.logs = next
			return in, in.init(s, cfg)
		}, library.LogsStability()),
		receiver.WithTraces(func(_ context.Context, s receiver.Settings, cfg component.Config, next consumer.Traces) (receiver.Traces, error) {
			in.traces = next
			return in, in.init(s, cfg)
		}, library.TracesStability()),
	)}
}

// init is called for each signal.
func (in *intake) init(s receiver.Settings, cfg component.Config) (err error) {
	if in.cfg != nil {
		return nil
	}
	in.cfg, in.set = cfg.(*otlpreceiver.Config), s
	if in.grpc, err = receiverhelper.NewObsReport(receiverhelper.ObsReportSettings{ReceiverID: s.ID, Transport: "grpc", ReceiverCreateSettings: s}); err != nil {
		return err
	}
	in.http, err = receiverhelper.NewObsReport(receiverhelper.ObsReportSettings{ReceiverID: s.ID, Transport: "http", ReceiverCreateSettings: s})
	return err
}

// listSignals returns the signals that have a consumer.
func (in *intake) listSignals() (list []wire.Signal) {
	for i, used := range [...]bool{in.metrics != nil, in.logs != nil, in.traces != nil} {
		if used {
			list = append(list, wire.Signals[i])
		}
	}
	return list
}

// Start listens at all ports, or at none. It is called for each signal.
func (in *intake) Start(ctx context.Context, h component.Host) (err error) {
	in.begin.Do(func() {
		in.memory = h.(host).memory
		if err = in.listenGRPC(ctx, h.(host)); err == nil {
			err = in.listenHTTP(ctx, h.(host))
		}
	})
	return err
}

// listenGRPC begins to serve gRPC, if it is wanted.
func (in *intake) listenGRPC(ctx context.Context, h host) error {
	if !in.cfg.Protocols.GRPC.HasValue() {
		return nil
	}
	cfg := in.cfg.Protocols.GRPC.Get()
	server, err := cfg.ToServer(ctx, h.extensions, in.set.TelemetrySettings)
	if err != nil {
		return err
	}
	for _, signal := range in.listSignals() {
		server.RegisterService(in.describeService(signal, in.grpc), nil)
	}
	listener, err := h.ports.listen(ctx, cfg.NetAddr)
	if err != nil {
		return err
	}
	in.overGRPC = server
	in.servers.Go(func() { _ = server.Serve(listener) })
	return nil
}

// listenHTTP begins to serve HTTP, if it is wanted.
func (in *intake) listenHTTP(ctx context.Context, h host) error {
	if !in.cfg.Protocols.HTTP.HasValue() {
		return nil
	}
	cfg := in.cfg.Protocols.HTTP.Get()
	server, err := cfg.ServerConfig.ToServer(ctx, h.extensions, in.set.TelemetrySettings, in.routes(cfg), confighttp.WithErrorHandler(refuseHTTP))
	if err != nil {
		return err
	}
	var secure *tls.Config
	if cfg.ServerConfig.TLS.HasValue() {
		if secure, err = cfg.ServerConfig.TLS.Get().LoadTLSConfig(ctx); err != nil {
			return err
		}
		secure.NextProtos = []string{"h2", "http/1.1"}
	}
	listener, err := h.ports.listen(ctx, cfg.ServerConfig.NetAddr)
	if err != nil {
		return err
	}
	if secure != nil {
		listener = tls.NewListener(listener, secure)
	}
	in.overHTTP = server
	in.servers.Go(func() { _ = server.Serve(listener) })
	return nil
}

// Shutdown takes no more connections, and waits for the requests under way until ctx is
// done. It is called for each signal.
func (in *intake) Shutdown(ctx context.Context) (err error) {
	in.end.Do(func() {
		stop := context.AfterFunc(ctx, func() {
			if in.overGRPC != nil {
				in.overGRPC.Stop()
			}
		})
		defer stop()
		if in.overGRPC != nil {
			in.servers.Go(in.overGRPC.GracefulStop)
		}
		if in.overHTTP != nil {
			if err = in.overHTTP.Shutdown(ctx); err != nil {
				err = errors.Join(err, in.overHTTP.Close())
			}
		}
		in.servers.Wait()
	})
	return err
}
