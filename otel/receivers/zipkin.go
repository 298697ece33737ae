package receivers

import (
	"context"
	"errors"
	"net/http"
	"strings"

	"github.com/open-telemetry/opentelemetry-collector-contrib/pkg/translator/zipkin/zipkinv1"
	"github.com/open-telemetry/opentelemetry-collector-contrib/pkg/translator/zipkin/zipkinv2"
	"github.com/open-telemetry/opentelemetry-collector-contrib/receiver/zipkinreceiver"
	"go.opentelemetry.io/collector/component"
	"go.opentelemetry.io/collector/consumer"
	"go.opentelemetry.io/collector/consumer/consumererror"
	"go.opentelemetry.io/collector/receiver"
	"go.opentelemetry.io/collector/receiver/receiverhelper"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/memory"
	"github.com/divvy-collector/divvy/otel"
	"github.com/divvy-collector/divvy/otel/servers"
	"github.com/divvy-collector/divvy/telemetry/otlpjson"
)

// Zipkin returns the factory of a receiver for Zipkin's API, versions 1 and 2.
func Zipkin() receiver.Factory {
	library := zipkinreceiver.NewFactory()
	create := func(
		_ context.Context, set receiver.Settings, cfg component.Config, next consumer.Traces,
	) (receiver.Traces, error) {
		r := &zipkinReceiver{cfg: cfg.(*zipkinreceiver.Config), next: next, reports: map[string]*receiverhelper.ObsReport{}}
		r.Telemetry = set.TelemetrySettings

		for _, transport := range []string{"http_v1_thrift", "http_v1_json", "http_v2_proto", "http_v2_json"} {
			report, err := newObsReport(set, transport)
			if err != nil {
				return nil, err
			}
			r.reports[transport] = report
		}
		return r, nil
	}

	return otel.OverlappingFactory{Factory: receiver.NewFactory(library.Type(), library.CreateDefaultConfig,
		receiver.WithTraces(create, library.TracesStability()))}
}

type zipkinReceiver struct {
	servers.Servers
	cfg     *zipkinreceiver.Config
	next    consumer.Traces
	reports map[string]*receiverhelper.ObsReport // by transport
}

func (r *zipkinReceiver) Start(ctx context.Context, host component.Host) error {
	r.Servers.Start(ctx, host)
	return r.ServeHTTP(&r.cfg.ServerConfig, http.HandlerFunc(r.serveRequest))
}

func (r *zipkinReceiver) serveRequest(w http.ResponseWriter, request *http.Request) {
	reserved := r.Memory().ReserveForRequest()
	defer reserved.Release()

	if err := r.consumeRequest(request, &reserved); err != nil {
		writeTextStatus(w, err)
		return
	}
	w.WriteHeader(http.StatusAccepted)
}

// consumeRequest forwards the valid spans of a request. The error is a status.
func (r *zipkinReceiver) consumeRequest(request *http.Request, reserved *memory.Reservation) error {
	transport, encoding := r.chooseEncoding(request)
	body, err := admitBody(request, encoding.estimate, reserved)
	if err != nil {
		return err
	}

	data, err := encoding.decode(body)
	invalid, isPartial := errors.AsType[*otlpjson.PartialError](err)
	if err != nil && !isPartial {
		return otel.ConvertRequestError(err).Err()
	}

	report := r.reports[transport]
	err = forwardAndCount(reserved.AllowCopies(request.Context()), data, data.SpanCount(),
		r.next.ConsumeTraces, report.StartTracesOp, report.EndTracesOp)
	if isPartial && err == nil {
		invalid.CountAsFailed(accounting.FromContext(r.Context()), accounting.Spans)
	}

	if consumererror.IsPermanent(err) { // senders would retry after 500
		return status.Error(codes.InvalidArgument, err.Error())
	}
	return servers.ConvertConsumerError(err)
}

// chooseEncoding detects the format in the same way as the Collector.
func (r *zipkinReceiver) chooseEncoding(request *http.Request) (transport string, _ spanEncoding) {
	isV1 := strings.Contains(request.URL.Path, "api/v1/spans")
	format := request.Header.Get("Content-Type")
	switch {
	case isV1 && format == "application/x-thrift":
		return "http_v1_thrift", newZipkinThrift()
	case isV1:
		return "http_v1_json", newZipkinJSON(zipkinv1.NewJSONTracesUnmarshaler(r.cfg.ParseStringTags))
	case format == typeProtobuf:
		return "http_v2_proto", newZipkinProto(request.Header.Get("X-B3-Flags") == "1", r.cfg.ParseStringTags)
	}
	return "http_v2_json", newZipkinJSON(zipkinv2.NewJSONTracesUnmarshaler(r.cfg.ParseStringTags))
}

// admitBody reads a body, and reserves the memory for decoding it. The error is a status.
func admitBody(r *http.Request, estimate func([]byte) (int, error), reserved *memory.Reservation) ([]byte, error) {
	body, err := reserved.ReadAll(r.Body, r.ContentLength)
	if err == nil {
		err = reserved.Grow(2 * len(body)) // decoders copy it
	}
	if err != nil {
		return nil, otel.ConvertRequestError(err).Err()
	}
	return body, servers.ReserveDecoded(reserved, body, estimate)
}

func writeTextStatus(w http.ResponseWriter, err error) {
	s := status.Convert(err)
	http.Error(w, s.Message(), servers.ConvertToHTTP(s))
}
