package receivers

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"time"

	"github.com/apache/thrift/lib/go/thrift"
	"github.com/jaegertracing/jaeger-idl/proto-gen/api_v2"
	"github.com/jaegertracing/jaeger-idl/thrift-gen/agent"
	translator "github.com/open-telemetry/opentelemetry-collector-contrib/pkg/translator/jaeger"
	"github.com/open-telemetry/opentelemetry-collector-contrib/receiver/jaegerreceiver"
	"go.opentelemetry.io/collector/component"
	"go.opentelemetry.io/collector/consumer"
	"go.opentelemetry.io/collector/pdata/ptrace"
	"go.opentelemetry.io/collector/receiver"
	"go.opentelemetry.io/collector/receiver/receiverhelper"
	"go.uber.org/zap"
	"golang.org/x/time/rate"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/listener"
	"github.com/divvy-collector/divvy/base/memory"
	"github.com/divvy-collector/divvy/otel"
	"github.com/divvy-collector/divvy/otel/servers"
	"github.com/divvy-collector/divvy/otel/wire"
	"github.com/divvy-collector/divvy/telemetry/otlpjson"
)

// Jaeger returns the factory of a receiver for Jaeger's collector and agent protocols.
func Jaeger() receiver.Factory {
	library := jaegerreceiver.NewFactory()
	create := func(
		ctx context.Context, set receiver.Settings, cfg component.Config, next consumer.Traces,
	) (receiver.Traces, error) {
		inner, err := library.CreateTraces(ctx, set, cfg, next)
		if err != nil {
			return nil, err
		}

		r := &jaegerReceiver{cfg: cfg.(*jaegerreceiver.Config), set: set, next: next, library: inner.(jaegerCollector)}
		r.Telemetry = set.TelemetrySettings
		return r, nil
	}

	return otel.OverlappingFactory{Factory: receiver.NewFactory(library.Type(), library.CreateDefaultConfig,
		receiver.WithTraces(create, library.TracesStability()))}
}

// A jaegerCollector is the library's receiver, which is never started.
type jaegerCollector interface {
	api_v2.CollectorServiceServer
	HandleThriftHTTPBatch(http.ResponseWriter, *http.Request)
}

type jaegerReceiver struct {
	servers.Servers
	cfg     *jaegerreceiver.Config
	set     receiver.Settings
	next    consumer.Traces
	library jaegerCollector
}

func (r *jaegerReceiver) Start(ctx context.Context, host component.Host) error {
	r.Servers.Start(ctx, host)

	errs := []error{
		r.serveAgent(r.cfg.Protocols.ThriftBinaryUDP.Get(), "udp_thrift_binary", binaryThrift),
		r.serveAgent(r.cfg.Protocols.ThriftCompactUDP.Get(), "udp_thrift_compact", compactThrift),
	}

	if cfg := r.cfg.Protocols.ThriftHTTP.Get(); cfg != nil {
		mux := http.NewServeMux()
		mux.HandleFunc("POST /api/traces", r.serveThrift)
		errs = append(errs, r.ServeHTTP(cfg, mux))
	}

	if cfg := r.cfg.Protocols.GRPC.Get(); cfg != nil {
		method := servers.Method{Name: "/jaeger.api_v2.CollectorService/PostSpans", Handle: r.postSpans}
		errs = append(errs, r.ServeGRPC(cfg, method))
	}
	return errors.Join(errs...)
}

// serveThrift reserves the memory of a request before the library gets it.
func (r *jaegerReceiver) serveThrift(w http.ResponseWriter, request *http.Request) {
	reserved := r.Memory().ReserveForRequest()
	defer reserved.Release()

	body, err := admitBody(request, estimateBinaryThrift(thrift.STRUCT), &reserved)
	if err != nil {
		writeTextStatus(w, err)
		return
	}

	request = request.WithContext(reserved.AllowCopies(request.Context()))
	request.Body = io.NopCloser(bytes.NewReader(body))
	r.library.HandleThriftHTTPBatch(w, request)
}

func (r *jaegerReceiver) postSpans(ctx context.Context, body []byte, reserved *memory.Reservation) ([]byte, error) {
	if err := servers.ReserveDecoded(reserved, body, jaegerRequest.Estimate); err != nil {
		return nil, err
	}

	request, err := skipInvalid(wire.NewPruner(1, 1), func(body []byte) (*api_v2.PostSpansRequest, error) {
		request := new(api_v2.PostSpansRequest)
		return request, request.Unmarshal(body)
	})(body)
	invalid, isPartial := errors.AsType[*otlpjson.PartialError](err)
	if err != nil && !isPartial {
		return nil, otel.ConvertRequestError(err).Err()
	}

	_, err = r.library.PostSpans(reserved.AllowCopies(ctx), request)
	if isPartial && err == nil {
		invalid.CountAsFailed(accounting.FromContext(r.Context()), accounting.Spans)
	}
	return nil, servers.ConvertConsumerError(err)
}

// serveAgent receives batches over UDP, unless cfg is nil.
func (r *jaegerReceiver) serveAgent(
	cfg *jaegerreceiver.ProtocolUDP, transport string, protocol thrift.TProtocolFactory,
) error {
	if cfg == nil {
		return nil
	}

	report, err := receiverhelper.NewObsReport(receiverhelper.ObsReportSettings{
		ReceiverID:             r.set.ID,
		Transport:              transport,
		ReceiverCreateSettings: r.set,
	})
	if err != nil {
		return err
	}

	logLimit := &rate.Sometimes{Interval: time.Minute}
	socket := listener.PacketConfig{
		Address:    listener.Address{Network: "udp", Address: cfg.Endpoint, Server: transport},
		ReadBuffer: cfg.ServerConfigUDP.SocketBufferSize,
		Queue:      cfg.ServerConfigUDP.QueueSize,
		Workers:    cfg.ServerConfigUDP.Workers,
	}

	return r.ServePackets(socket, func(_ net.PacketConn, data []byte, from net.Addr) {
		reserved := r.Memory().ReserveForRequest()
		defer reserved.Release()

		traces, err := decodeAgentBatch(protocol, data, cfg.ServerConfigUDP.MaxPacketSize, &reserved)
		r.CountMessage(from, err)
		if err == nil {
			ctx := report.StartTracesOp(r.WorkContext())
			spans := traces.SpanCount()
			err = r.next.ConsumeTraces(ctx, traces)
			report.EndTracesOp(ctx, "thrift", spans, err)
		}
		if err != nil {
			logLimit.Do(func() { r.set.Logger.Warn("datagram rejected", zap.Stringer("peer", from), zap.Error(err)) })
		}
	})
}

// decodeAgentBatch returns the spans of a call of emitBatch.
func decodeAgentBatch(
	protocol thrift.TProtocolFactory, data []byte, maxBytes int, reserved *memory.Reservation,
) (none ptrace.Traces, err error) {
	if len(data) > maxBytes {
		return none, fmt.Errorf("it has %d bytes, and max_packet_size is %d", len(data), maxBytes)
	}

	ctx := context.Background()
	examined := newThriftReader(protocol, data)
	decoded := newThriftReader(protocol, data)
	for _, in := range []thrift.TProtocol{examined, decoded} {
		method, _, _, err := in.ReadMessageBegin(ctx)
		if err != nil {
			return none, err
		}
		if method != "emitBatch" {
			return none, fmt.Errorf("the method %.50q is not supported; send Jaeger's format with emitBatch", method)
		}
	}

	size, err := estimateThrift(examined, thrift.STRUCT)
	if err != nil {
		return none, err
	}
	if err := reserved.Grow(size + 2*len(data)); err != nil {
		return none, err
	}

	var call agent.AgentEmitBatchArgs
	if err := call.Read(ctx, decoded); err != nil {
		return none, err
	}
	if call.Batch == nil {
		return none, errors.New("the call has no batch")
	}
	return translator.ThriftToTraces(call.Batch)
}
