package receivers

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"strings"

	"github.com/apache/thrift/lib/go/thrift"
	"github.com/open-telemetry/opentelemetry-collector-contrib/receiver/zipkinreceiver"
	"go.opentelemetry.io/collector/component"
	"go.opentelemetry.io/collector/consumer"
	"go.opentelemetry.io/collector/receiver"
	"google.golang.org/grpc/status"

	"github.com/divvy-collector/divvy/otel"
	"github.com/divvy-collector/divvy/otel/servers"
)

// Zipkin returns the factory of a receiver for Zipkin's API, versions 1 and 2.
func Zipkin() receiver.Factory {
	library := zipkinreceiver.NewFactory()
	create := func(
		ctx context.Context, set receiver.Settings, cfg component.Config, next consumer.Traces,
	) (receiver.Traces, error) {
		inner, err := library.CreateTraces(ctx, set, cfg, next)
		if err != nil {
			return nil, err
		}

		r := &zipkinReceiver{cfg: cfg.(*zipkinreceiver.Config), library: inner.(http.Handler)}
		r.Telemetry = set.TelemetrySettings
		return r, nil
	}

	return otel.OverlappingFactory{Factory: receiver.NewFactory(library.Type(), library.CreateDefaultConfig,
		receiver.WithTraces(create, library.TracesStability()))}
}

type zipkinReceiver struct {
	servers.Servers
	cfg     *zipkinreceiver.Config
	library http.Handler // a receiver that is never started
}

func (r *zipkinReceiver) Start(ctx context.Context, host component.Host) error {
	r.Servers.Start(ctx, host)
	return r.ServeHTTP(&r.cfg.ServerConfig, admitRequests(&r.Servers, chooseZipkinEstimate, r.library))
}

// chooseZipkinEstimate detects the format in the same way as the library.
func chooseZipkinEstimate(r *http.Request) func([]byte) (int, error) {
	isV1 := strings.Contains(r.URL.Path, "api/v1/spans")
	format := r.Header.Get("Content-Type")
	switch {
	case isV1 && format == "application/x-thrift":
		return estimateBinaryThrift(thrift.LIST)
	case !isV1 && format == "application/x-protobuf":
		return zipkinSpans.Estimate
	}
	return estimateZipkinJSON
}

// admitRequests returns a handler that reads a request and reserves its memory before next gets it.
func admitRequests(
	s *servers.Servers, chooseEstimate func(*http.Request) func([]byte) (int, error), next http.Handler,
) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		reserved := s.Memory().ReserveForRequest()
		defer reserved.Release()

		body, err := reserved.ReadAll(r.Body, r.ContentLength)
		if err == nil {
			err = reserved.Grow(2 * len(body)) // next reads it into a buffer that grows
		}
		if err != nil {
			err = otel.ConvertRequestError(err).Err()
		} else {
			err = servers.ReserveDecoded(&reserved, body, chooseEstimate(r))
		}
		if err != nil {
			http.Error(w, status.Convert(err).Message(), servers.ConvertToHTTP(status.Convert(err)))
			return
		}

		r = r.WithContext(reserved.AllowCopies(r.Context()))
		r.Body = io.NopCloser(bytes.NewReader(body))
		next.ServeHTTP(w, r)
	}
}
