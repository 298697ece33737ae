package e2e

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/exporters/otlp/otlplog/otlploghttp"
	"go.opentelemetry.io/otel/exporters/otlp/otlpmetric/otlpmetrichttp"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracegrpc"
	"go.opentelemetry.io/otel/log"
	"go.opentelemetry.io/otel/metric"
	sdklog "go.opentelemetry.io/otel/sdk/log"
	sdkmetric "go.opentelemetry.io/otel/sdk/metric"
	"go.opentelemetry.io/otel/sdk/resource"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"

	"github.com/divvy-collector/divvy/testkit/receivers/loki"
)

// The OpenTelemetry SDK sends to one divvy, which forwards to a second. The second sends spans over
// OTLP, metrics over remote write, and logs to Loki.
func TestOtelSDKThroughTwoNodes(t *testing.T) {
	t.Parallel()
	o := newOtelFixture(t)
	lines := loki.New(loki.Config{})
	server := o.serve(o.host+":23100", lines)
	t.Cleanup(func() { server.Close() })
	second := o.newDivvy()
	second.addr = o.host + ":22346"
	second.configure(o.formatExporter() + fmt.Sprintf(`
otelcol.receiver.otlp "in" {
  grpc {
    endpoint = "%[1]s:26317"
  }

  output {
    metrics = [otelcol.exporter.prometheus.out.input]
    logs    = [otelcol.exporter.loki.out.input]
    traces  = [otelcol.exporter.otlp.inbox.input]
  }
}

otelcol.exporter.prometheus "out" {
  forward_to = [prometheus.remote_write.out.receiver]
}

prometheus.remote_write "out" {
  endpoint {
    url = "http://%[1]s:29009/api/v1/write"
  }
}

otelcol.exporter.loki "out" {
  forward_to = [loki.write.out.receiver]
}

loki.write "out" {
  endpoint {
    url = "http://%[1]s:23100/loki/api/v1/push"
  }
}
`, o.host))
	second.start()
	next := strings.ReplaceAll(o.formatExporter(), o.backend.addr, o.host+":26317")
	in := o.formatReceiver("", "otelcol.exporter.otlp.inbox")
	traces := "    traces = [otelcol.exporter.otlp.inbox.input]\n"
	o.configure(next + strings.Replace(in, traces, traces+strings.ReplaceAll(traces, "traces", "logs")+strings.ReplaceAll(traces, "traces", "metrics"), 1))
	o.start()
	o.sendWithSDK()
	o.awaitItems([]string{"checkout"})
	o.waitUntil(30*time.Second, "the line arrives", func() bool {
		return slices.ContainsFunc(lines.Lines(), func(l loki.Line) bool { return strings.Contains(l.Text, "sold") })
	})
	const want = `{__name__="sales_total",instance="1",item="book",job="eu/shop"}`
	o.waitUntil(30*time.Second, "the metric arrives", func() bool {
		p := o.receiver.Series()[want]
		return len(p) > 0 && p[len(p)-1].V == 3
	})
	if t.Failed() {
		t.Logf("series: %q", slices.Sorted(maps.Keys(o.receiver.Series())))
	}
	o.stop()
	second.stop()
}

// sendWithSDK emits a span, a metric and a log record through the SDK, and shuts the SDK down.
func (o *otelFixture) sendWithSDK() {
	t := o.fixture.t
	t.Helper()
	ctx := t.Context()
	res := resource.NewSchemaless(attribute.String("service.name", "shop"), attribute.String("service.namespace", "eu"), attribute.String("service.instance.id", "1"))
	spans, err1 := otlptracegrpc.New(ctx, otlptracegrpc.WithEndpoint(o.host+":24317"), otlptracegrpc.WithInsecure())
	points, err2 := otlpmetrichttp.New(ctx, otlpmetrichttp.WithEndpoint(o.host+":24318"), otlpmetrichttp.WithInsecure())
	lines, err3 := otlploghttp.New(ctx, otlploghttp.WithEndpoint(o.host+":24318"), otlploghttp.WithInsecure())
	if err := errors.Join(err1, err2, err3); err != nil {
		t.Fatal(err)
	}
	tracing := sdktrace.NewTracerProvider(sdktrace.WithBatcher(spans), sdktrace.WithResource(res))
	metering := sdkmetric.NewMeterProvider(sdkmetric.WithReader(sdkmetric.NewPeriodicReader(points)), sdkmetric.WithResource(res))
	logging := sdklog.NewLoggerProvider(sdklog.WithProcessor(sdklog.NewBatchProcessor(lines)), sdklog.WithResource(res))

	_, span := tracing.Tracer("shop").Start(ctx, "checkout")
	span.End()
	sales, err := metering.Meter("shop").Int64Counter("sales")
	if err != nil {
		t.Fatal(err)
	}
	sales.Add(ctx, 3, metric.WithAttributes(attribute.String("item", "book")))
	var r log.Record
	r.SetTimestamp(time.Now())
	r.SetBody(attribute.StringValue("sold"))
	logging.Logger("shop").Emit(ctx, r)
	if err := errors.Join(tracing.Shutdown(ctx), metering.Shutdown(ctx), logging.Shutdown(ctx)); err != nil {
		t.Errorf("flush the SDK: %v", err)
	}
}
