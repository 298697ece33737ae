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
	"go.opentelemetry.io/collector/consumer/consumererror"
	"go.opentelemetry.io/collector/pdata/plog"
	"go.opentelemetry.io/collector/pdata/plog/plogotlp"
	"go.opentelemetry.io/collector/pdata/pmetric"
	"go.opentelemetry.io/collector/pdata/pmetric/pmetricotlp"
	"go.opentelemetry.io/collector/pdata/ptrace"
	"go.opentelemetry.io/collector/pdata/ptrace/ptraceotlp"
	"go.opentelemetry.io/collector/receiver"
	"go.opentelemetry.io/collector/receiver/otlpreceiver"
	"go.opentelemetry.io/collector/receiver/receiverhelper"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/divvy-collector/divvy/internal/writer"
)

// An intake receives OTLP. It has the configuration and the metrics of the library's
// receiver, but gets its ports from the Runner, which keeps them open over a reload.
type intake struct {
	cfg        *otlpreceiver.Config
	set        receiver.Settings
	grpc, http *receiverhelper.ObsReport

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

// Start listens at all ports, or at none. It is called for each signal.
func (in *intake) Start(ctx context.Context, h component.Host) (err error) {
	in.begin.Do(func() {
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
	if in.metrics != nil {
		pmetricotlp.RegisterGRPCServer(server, &metricsGRPC{in: in})
	}
	if in.logs != nil {
		plogotlp.RegisterGRPCServer(server, &logsGRPC{in: in})
	}
	if in.traces != nil {
		ptraceotlp.RegisterGRPCServer(server, &tracesGRPC{in: in})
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

// format is what the metrics call both protobuf and JSON, as the library's do.
const format = "protobuf"

func (in *intake) takeMetrics(ctx context.Context, by *receiverhelper.ObsReport, d pmetric.Metrics) error {
	n := d.DataPointCount()
	if n == 0 {
		return nil
	}
	ctx = by.StartMetricsOp(writer.WithRetryingSender(ctx))
	err := in.metrics.ConsumeMetrics(ctx, d)
	by.EndMetricsOp(ctx, format, n, err)
	return refusal(err)
}

func (in *intake) takeLogs(ctx context.Context, by *receiverhelper.ObsReport, d plog.Logs) error {
	n := d.LogRecordCount()
	if n == 0 {
		return nil
	}
	ctx = by.StartLogsOp(writer.WithRetryingSender(ctx))
	err := in.logs.ConsumeLogs(ctx, d)
	by.EndLogsOp(ctx, format, n, err)
	return refusal(err)
}

func (in *intake) takeTraces(ctx context.Context, by *receiverhelper.ObsReport, d ptrace.Traces) error {
	n := d.SpanCount()
	if n == 0 {
		return nil
	}
	ctx = by.StartTracesOp(writer.WithRetryingSender(ctx))
	err := in.traces.ConsumeTraces(ctx, d)
	by.EndTracesOp(ctx, format, n, err)
	return refusal(err)
}

// refusal returns err as a status of gRPC. Unless it is permanent, the sender tries again.
func refusal(err error) error {
	if err == nil {
		return nil
	}
	if s, ok := status.FromError(err); ok {
		return s.Err()
	}
	if consumererror.IsPermanent(err) {
		return status.Error(codes.Internal, err.Error())
	}
	return status.Error(codes.Unavailable, err.Error())
}

type metricsGRPC struct {
	pmetricotlp.UnimplementedGRPCServer
	in *intake
}

// Export takes metrics over gRPC.
func (s *metricsGRPC) Export(ctx context.Context, r pmetricotlp.ExportRequest) (pmetricotlp.ExportResponse, error) {
	return pmetricotlp.NewExportResponse(), s.in.takeMetrics(ctx, s.in.grpc, r.Metrics())
}

type logsGRPC struct {
	plogotlp.UnimplementedGRPCServer
	in *intake
}

// Export takes logs over gRPC.
func (s *logsGRPC) Export(ctx context.Context, r plogotlp.ExportRequest) (plogotlp.ExportResponse, error) {
	return plogotlp.NewExportResponse(), s.in.takeLogs(ctx, s.in.grpc, r.Logs())
}

type tracesGRPC struct {
	ptraceotlp.UnimplementedGRPCServer
	in *intake
}

// Export takes traces over gRPC.
func (s *tracesGRPC) Export(ctx context.Context, r ptraceotlp.ExportRequest) (ptraceotlp.ExportResponse, error) {
	return ptraceotlp.NewExportResponse(), s.in.takeTraces(ctx, s.in.grpc, r.Traces())
}
