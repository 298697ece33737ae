package otlpclient

import (
	"context"
	"net/url"
	"time"

	"go.opentelemetry.io/collector/component"
	"go.opentelemetry.io/collector/config/configgrpc"
	"go.opentelemetry.io/collector/exporter"
	"go.opentelemetry.io/collector/exporter/otlpexporter"
	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/mem"
	"google.golang.org/grpc/status"

	"github.com/divvy-collector/divvy/base/http1"
	"github.com/divvy-collector/divvy/deliver"
	"github.com/divvy-collector/divvy/otel"
	"github.com/divvy-collector/divvy/otel/runner"
	"github.com/divvy-collector/divvy/otel/wire"
)

// GRPC returns the factory of otelcol.exporter.otlp.
func GRPC() component.Factory {
	create := func(set exporter.Settings, cfg component.Config) (runner.Poster, error) {
		r, err := newReporter(set)
		return &grpcExporter{reporter: r, cfg: cfg.(*otlpexporter.Config)}, err
	}

	// As over HTTP. With the Collector's five seconds, a slow server gets the data twice.
	setDefaults := func(cfg component.Config) { cfg.(*otlpexporter.Config).TimeoutConfig.Timeout = 30 * time.Second }
	return runner.PosterFactory{Factory: otlpexporter.NewFactory(), Create: create, SetDefaults: setDefaults}
}

type grpcExporter struct {
	*reporter
	cfg     *otlpexporter.Config
	channel *channel
	auth    tokenRenewer // nil unless the exporter uses OAuth2
}

// A tokenRenewer is an authenticator whose token may be revoked before it expires.
type tokenRenewer interface{ RenewToken() }

// Start creates the connection, which dials on the first request.
func (e *grpcExporter) Start(ctx context.Context, host component.Host) (err error) {
	if auth := e.cfg.ClientConfig.Auth.Get(); auth != nil {
		e.auth, _ = host.GetExtensions()[auth.AuthenticatorID].(tokenRenewer)
	}

	redial := backoff.DefaultConfig
	redial.MaxDelay = 5 * time.Second // gRPC would notice the end of an outage two minutes late
	params := grpc.ConnectParams{Backoff: redial, MinConnectTimeout: 20 * time.Second}

	e.channel, err = openChannel(func() (*grpc.ClientConn, error) {
		return e.cfg.ClientConfig.ToClientConn(context.WithoutCancel(ctx), host.GetExtensions(), e.set.TelemetrySettings,
			configgrpc.WithGrpcDialOption(grpc.WithUserAgent(deliver.UserAgent())),
			configgrpc.WithGrpcDialOption(grpc.WithConnectParams(params)))
	})
	return err
}

// Shutdown closes the connection.
func (e *grpcExporter) Shutdown(context.Context) error {
	if e.channel != nil {
		e.channel.close()
	}
	return nil
}

// Post sends a request once.
func (e *grpcExporter) Post(ctx context.Context, r wire.Request) otel.Reply {
	start := time.Now()
	timeout := e.cfg.TimeoutConfig.Timeout
	if timeout > 0 {
		var cancel func()
		ctx, cancel = context.WithTimeout(ctx, timeout)
		defer cancel()
	}

	return e.sendAndCount(ctx, r, &url.URL{Host: e.cfg.ClientConfig.Endpoint}, func() (deliver.Answer, partialSuccess) {
		conn := e.channel.acquire()
		defer e.channel.release(conn)

		var body []byte
		err := conn.Invoke(ctx, r.Signal.Method(), r.Body, &body,
			grpc.ForceCodecV2(rawCodec{}), grpc.WaitForReady(e.cfg.ClientConfig.WaitForReady))
		if e.auth != nil && status.Code(err) == codes.Unauthenticated {
			e.auth.RenewToken()
		}

		if err == nil {
			return deliver.Answer{Outcome: deliver.Taken}, parsePartialSuccess(body)
		}

		err = explainTimeout(err, time.Since(start), timeout)
		return classifyGRPCError(err), partialSuccess{rejected: countIgnored(err.Error())}
	})
}

// classifyGRPCError returns the outcome of a call. It retries more errors than the specification
// does, because a wrong password or a rate limit does not mean that the request is invalid.
func classifyGRPCError(err error) deliver.Answer {
	if err == nil {
		return deliver.Answer{Outcome: deliver.Taken}
	}

	s := status.Convert(err)
	a := deliver.Answer{
		Outcome: deliver.Failed,
		Code:    "otlp_" + s.Code().String(),
		Text:    truncateText(deliver.Reason(0, "", err)),
	}
	for _, detail := range s.Details() {
		if info, ok := detail.(*errdetails.RetryInfo); ok {
			a.RetryAfter = min(info.GetRetryDelay().AsDuration(), time.Hour)
		}
	}

	switch s.Code() {
	case codes.Unauthenticated, codes.PermissionDenied, codes.Unimplemented, codes.NotFound:
		a.Outcome = deliver.Barred
	case codes.InvalidArgument, codes.FailedPrecondition, codes.AlreadyExists:
		a.Outcome = deliver.Rejected
	case codes.Internal, codes.Unknown:
		a.Broken = true
	case codes.ResourceExhausted, codes.OutOfRange: // servers in Rust use the latter for the size
		a.Throttled = true
	default:
		a.Unheard = a.RetryAfter <= 0
		a.TimedOut = s.Code() == codes.DeadlineExceeded
	}

	switch {
	case a.Outcome != deliver.Barred && !a.Unheard && isTooLarge(s.Message()):
		a.Outcome = deliver.TooLarge
		a.Broken = false
		a.Throttled = false
	case a.Broken && isNoGRPCServer(s.Message()):
		a.Outcome = deliver.Barred
		a.Broken = false
		a.Text = "the endpoint does not speak gRPC: check its port, tls and any proxy: " + a.Text
	case containsAny(s.Message(), "http2: frame too large"): // the client has read "HTTP/1.1" as a frame header
		a.Text += ": use otelcol.exporter.otlphttp, or a gRPC port"
	case containsAny(s.Message(), "remote error: tls: handshake failure"):
		a.Text += http1.SuitesRemedy
	}

	a.Failure.Detail = a.Text
	if !a.Unheard { // otherwise the client may have made up the status
		a.Failure.Status = int(s.Code())
	}
	return a
}

// sizeTexts are in responses to requests that are too large: of gRPC for Go, C, Node, Java, .NET and
// Rust, of net/http, and of proxies. Unknown texts only take longer, because package deliver halves
// any request that keeps being throttled.
var sizeTexts = []string{
	"larger than max",
	"exceeds maximum size",
	"exceeds the maximum configured message size",
	"message length too large",
	"request body too large",
	"request entity too large",
	"payload too large",
}

// isTooLarge reports whether a rejection is about the size of the request.
func isTooLarge(text string) bool { return containsAny(text, sizeTexts...) }

// isNoGRPCServer reports whether an error of the gRPC client describes a web page or a plain 400.
func isNoGRPCServer(text string) bool {
	isPage := containsAny(text, `unexpected content-type "text/html`) && !containsAny(text, "received from server: 5")
	return isPage || containsAny(text, "received from server: 400 ")
}

// rawCodec is the codec for messages that are already encoded.
type rawCodec struct{}

// Marshal returns v, a []byte.
func (rawCodec) Marshal(v any) (mem.BufferSlice, error) {
	return mem.BufferSlice{mem.SliceBuffer(v.([]byte))}, nil
}

// Unmarshal copies data to v, a *[]byte.
func (rawCodec) Unmarshal(data mem.BufferSlice, v any) error {
	*v.(*[]byte) = data.Materialize()
	return nil
}

// Name is empty, so that the content type is plain application/grpc.
func (rawCodec) Name() string { return "" }
