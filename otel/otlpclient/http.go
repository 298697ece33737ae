package otlpclient

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"go.opentelemetry.io/collector/component"
	"go.opentelemetry.io/collector/config/configcompression"
	"go.opentelemetry.io/collector/consumer/consumererror"
	"go.opentelemetry.io/collector/exporter"
	"go.opentelemetry.io/collector/exporter/otlphttpexporter"
	"go.opentelemetry.io/collector/pdata/plog"
	"go.opentelemetry.io/collector/pdata/pmetric"
	"go.opentelemetry.io/collector/pdata/ptrace"
	"google.golang.org/genproto/googleapis/rpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/divvy-collector/divvy/base/http1"
	"github.com/divvy-collector/divvy/deliver"
	"github.com/divvy-collector/divvy/deliver/httpsend"
	"github.com/divvy-collector/divvy/otel"
	"github.com/divvy-collector/divvy/otel/runner"
	"github.com/divvy-collector/divvy/otel/wire"
)

// HTTP returns the factory of otelcol.exporter.otlphttp.
func HTTP() component.Factory {
	create := func(set exporter.Settings, cfg component.Config) (runner.Poster, error) {
		r, err := newReporter(set)
		return &httpExporter{reporter: r, cfg: cfg.(*otlphttpexporter.Config)}, err
	}
	return runner.PosterFactory{Factory: otlphttpexporter.NewFactory(), Create: create}
}

type httpExporter struct {
	component.ShutdownFunc
	*reporter
	cfg    *otlphttpexporter.Config
	client *http.Client

	renewal httpsend.RequestRenewal
}

// Start creates the client.
func (e *httpExporter) Start(ctx context.Context, host component.Host) (err error) {
	cfg := e.cfg.ClientConfig // ToClient changes it
	e.client, err = cfg.ToClient(ctx, host.GetExtensions(), e.set.TelemetrySettings)
	if err != nil {
		return err
	}

	e.client.CheckRedirect = httpsend.CheckRedirect
	return nil
}

// Post sends a request once.
func (e *httpExporter) Post(ctx context.Context, r wire.Request) otel.Reply {
	req, err := e.buildRequest(ctx, r)
	if err != nil {
		outcome := deliver.Barred
		if consumererror.IsPermanent(err) {
			outcome = deliver.Rejected
		}
		answer := deliver.Answer{Outcome: outcome, Code: deliver.UnreadableReason, Text: deliver.Reason(0, "", err)}
		return otel.Reply{Answer: answer}
	}

	req.Close = e.renewal.ShouldClose()

	return e.sendAndCount(ctx, r, req.URL, func() (deliver.Answer, partialSuccess) {
		start := time.Now()
		resp, err := e.client.Do(req)
		if err != nil || resp.StatusCode >= http.StatusInternalServerError {
			e.renewal.RecordFailure()
		}
		if err != nil {
			err = explainTimeout(http1.ExplainAlert(err), time.Since(start), e.cfg.ClientConfig.Timeout)
			return deliver.Reply{Err: err}.Answer(deliver.Failed, deliver.Unnamed), partialSuccess{}
		}
		defer resp.Body.Close()

		body, _ := io.ReadAll(io.LimitReader(resp.Body, 64<<10)) // the status decides
		answer, partial := classifyHTTPResponse(resp.StatusCode, resp.Header, body)
		if resp.StatusCode == http.StatusNotFound { // the configured URL lacks the path of the signal
			request := " (POST " + req.URL.Path + ")"
			answer.Text += request
			answer.Failure.Detail += request
		}
		return answer, partial
	})
}

// buildRequest encodes and compresses r as configured.
func (e *httpExporter) buildRequest(ctx context.Context, r wire.Request) (req *http.Request, err error) {
	base := &e.cfg.ClientConfig
	to := map[wire.Signal]string{
		wire.Metrics: e.cfg.MetricsEndpoint,
		wire.Logs:    e.cfg.LogsEndpoint,
		wire.Traces:  e.cfg.TracesEndpoint,
	}[r.Signal]
	if to == "" && base.Endpoint == "" {
		return nil, fmt.Errorf("there is no URL for %s: set endpoint or %[1]s_endpoint", r.Signal)
	}
	to = cmp.Or(to, strings.TrimSuffix(base.Endpoint, "/")+"/v1/"+r.Signal.String())

	header := http.Header{"Content-Type": {"application/x-protobuf"}, "User-Agent": {deliver.UserAgent()}}
	if e.cfg.Encoding == otlphttpexporter.EncodingJSON {
		header.Set("Content-Type", "application/json")
		r.Body, err = convertToJSON(ctx, r)
		if err != nil {
			return nil, err
		}
	}

	// The client applies every other compression.
	if base.Compression == configcompression.TypeGzip && base.CompressionParams.Level == 0 {
		header.Set("Content-Encoding", "gzip")
		r.Body = compressBody(r.Body)
	}

	req, err = http.NewRequestWithContext(ctx, http.MethodPost, to, bytes.NewReader(r.Body))
	if err != nil {
		return nil, err
	}
	req.Header = header
	return req, nil
}

// convertToJSON returns the body of r in JSON.
func convertToJSON(ctx context.Context, r wire.Request) (body []byte, err error) {
	keep := func(text []byte, err error) error {
		body = text
		return err
	}

	err = otel.Input{
		Metrics: func(_ context.Context, d pmetric.Metrics) error {
			return keep((&pmetric.JSONMarshaler{}).MarshalMetrics(d))
		},
		Logs: func(_ context.Context, d plog.Logs) error { return keep((&plog.JSONMarshaler{}).MarshalLogs(d)) },
		Traces: func(_ context.Context, d ptrace.Traces) error {
			return keep((&ptrace.JSONMarshaler{}).MarshalTraces(d))
		},
	}.Decode(ctx, r)
	return body, err
}

// classifyHTTPResponse returns the outcome of a request, and its partial success if there is one.
func classifyHTTPResponse(code int, header http.Header, body []byte) (deliver.Answer, partialSuccess) {
	r := deliver.Reply{
		Status:     code,
		Text:       truncateText(string(body)),
		RetryAfter: deliver.RetryAfter(header.Get("Retry-After"), time.Now()),
	}
	if s := new(status.Status); proto.Unmarshal(body, s) == nil && s.Message != "" {
		r.Text = truncateText(s.Message)
	}

	outcome := r.Outcome()
	mayBeTooLarge := outcome == deliver.Refused || code == http.StatusInternalServerError
	switch {
	case outcome == deliver.Taken && strings.HasPrefix(header.Get("Content-Type"), "application/json"):
		return deliver.Answer{}, parsePartialSuccessJSON(body)
	case outcome == deliver.Taken:
		return deliver.Answer{}, parsePartialSuccess(body)
	case code == http.StatusUnsupportedMediaType: // users can fix the encoding or the compression
		outcome = deliver.Barred
	case mayBeTooLarge && isTooLarge(r.Text):
		outcome = deliver.TooLarge
	case outcome == deliver.Refused:
		outcome = deliver.Rejected
	}
	return r.Answer(outcome, deliver.Unnamed), partialSuccess{rejected: countIgnored(string(body))}
}
