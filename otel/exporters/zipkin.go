package exporters

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/open-telemetry/opentelemetry-collector-contrib/exporter/zipkinexporter"
	"github.com/open-telemetry/opentelemetry-collector-contrib/pkg/translator/zipkin/zipkinv2"
	"github.com/openzipkin/zipkin-go/model"
	"github.com/openzipkin/zipkin-go/proto/zipkin_proto3"
	zipkinreporter "github.com/openzipkin/zipkin-go/reporter"
	"go.opentelemetry.io/collector/component"
	"go.opentelemetry.io/collector/exporter"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/divvy-collector/divvy/deliver"
	"github.com/divvy-collector/divvy/deliver/httpsend"
	"github.com/divvy-collector/divvy/otel"
	"github.com/divvy-collector/divvy/otel/runner"
	"github.com/divvy-collector/divvy/otel/wire"
)

// Zipkin returns the factory of an exporter for Zipkin's API v2. The Collector's exporter reports
// every status as temporary, so one rejected request would block the queue.
func Zipkin() component.Factory {
	create := func(set exporter.Settings, c component.Config) (runner.Poster, error) {
		e := &zipkinExporter{reporter: newReporter(set, wire.Traces), cfg: c.(*zipkinexporter.Config)}
		e.serializer = zipkinreporter.JSONSerializer{}
		if e.cfg.Format == "proto" {
			e.serializer = zipkin_proto3.SpanSerializer{}
		}
		return e, nil
	}
	setDefaults := func(c component.Config) { c.(*zipkinexporter.Config).ClientConfig.Timeout = defaultTimeout }
	return runner.PosterFactory{Factory: zipkinexporter.NewFactory(), Create: create, SetDefaults: setDefaults}
}

type zipkinExporter struct {
	component.ShutdownFunc
	reporter
	cfg        *zipkinexporter.Config
	serializer zipkinreporter.SpanSerializer
	client     *http.Client // set by Start
	renewal    httpsend.RequestRenewal
}

// Start implements component.Component.
func (e *zipkinExporter) Start(ctx context.Context, host component.Host) (err error) {
	cfg := e.cfg.ClientConfig // ToClient changes it
	e.client, err = cfg.ToClient(ctx, host.GetExtensions(), e.TelemetrySettings)
	if err != nil {
		return err
	}

	e.client.CheckRedirect = httpsend.CheckRedirect
	return nil
}

// Post implements runner.Poster.
func (e *zipkinExporter) Post(ctx context.Context, request wire.Request) otel.Reply {
	if request.Signal != wire.Traces && request.Items > 0 {
		return newReply(deliver.Rejected, "signal", fmt.Errorf("cannot send %s to Zipkin", request.Signal))
	}

	var dropped int
	body, reason := e.encodeSpans(request.Body)
	if reason != nil {
		body, dropped = e.encodeValidSpans(request.Body)
	}
	if reason != nil && body == nil {
		return newReply(deliver.Rejected, "encoding", reason)
	}

	reply := e.sendSpans(ctx, body)
	outcome := reply.Outcome()
	switch outcome {
	case deliver.Taken:
		return e.acceptRequest(ctx, request, dropped, reason)
	case deliver.Refused:
		outcome = deliver.Rejected
	}
	return otel.Reply{Answer: reply.Answer(outcome, deliver.Unnamed)}
}

// encodeValidSpans leaves out the spans that Zipkin's model cannot hold, such as one without an ID.
// body is nil if no span remains.
func (e *zipkinExporter) encodeValidSpans(request []byte) (body []byte, dropped int) {
	kept, dropped := wire.Traces.Prune(request, func(part []byte) bool {
		_, err := e.encodeSpans(part)
		return err == nil
	})
	if kept != nil {
		body, _ = e.encodeSpans(kept)
	}
	return body, dropped
}

func (e *zipkinExporter) encodeSpans(request []byte) ([]byte, error) {
	if len(request) == 0 {
		return e.serializer.Serialize([]*model.SpanModel{}) // in JSON, nil would not be a list
	}

	data, err := new(ptrace.ProtoUnmarshaler).UnmarshalTraces(request)
	if err != nil {
		return nil, err
	}
	spans, err := zipkinv2.FromTranslator{}.FromTraces(data)
	if err != nil {
		return nil, err
	}
	return e.serializer.Serialize(spans)
}

func (e *zipkinExporter) sendSpans(ctx context.Context, body []byte) deliver.Reply {
	ctx, cancel := withAttemptTimeout(ctx, e.cfg.ClientConfig.Timeout)
	defer cancel()

	req, err := http.NewRequestWithContext(ctx, http.MethodPost, e.cfg.ClientConfig.Endpoint, bytes.NewReader(body))
	if err != nil {
		return deliver.Reply{Err: err}
	}
	req.Header.Set("Content-Type", e.serializer.ContentType())
	req.Header.Set("User-Agent", deliver.UserAgent())
	req.Close = e.renewal.ShouldClose()

	resp, err := e.client.Do(req)
	if err != nil {
		return deliver.Reply{Err: err}
	}
	defer resp.Body.Close()

	text, _ := io.ReadAll(io.LimitReader(resp.Body, 64<<10)) // the status decides
	return deliver.Reply{
		Status:     resp.StatusCode,
		Text:       deliver.Text(text),
		RetryAfter: deliver.RetryAfter(resp.Header.Get("Retry-After"), time.Now()),
	}
}
