package e2e

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace/ptraceotlp"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/divvy-collector/divvy/testkit/testbed"
	"github.com/divvy-collector/divvy/testkit/testenv"
)

const collectorConfig = `
receivers:
  otlp: {protocols: {http: {endpoint: "%[1]s:24318"}}}
processors:
  batch: {timeout: 100ms}
exporters:
  otlp: {endpoint: "%[1]s:26317", tls: {insecure: true}, headers: {x-route: "a$$"}}
  otlp/copy: {endpoint: "%[1]s:26317", tls: {insecure: true}, headers: {x-route: copy}, compression: none}
service:
  telemetry: {metrics: {level: none}}
  pipelines:
    traces: {receivers: [otlp], processors: [batch], exporters: [otlp]}
    traces/copy: {receivers: [otlp], exporters: [otlp/copy]}
`

// A spanRecorder keeps each resource that it receives as JSON, behind the header x-route.
type spanRecorder struct {
	ptraceotlp.UnimplementedGRPCServer
	received chan string
}

func (s *spanRecorder) Export(ctx context.Context, r ptraceotlp.ExportRequest) (ptraceotlp.ExportResponse, error) {
	for _, resource := range r.Traces().ResourceSpans().All() {
		one := ptraceotlp.NewExportRequest()
		resource.CopyTo(one.Traces().ResourceSpans().AppendEmpty())
		text, _ := one.MarshalJSON()
		s.received <- fmt.Sprintf("%s %s", metadata.ValueFromIncomingContext(ctx, "x-route"), text)
	}
	return ptraceotlp.NewExportResponse(), nil
}

func TestCollectorAndDivvyGiveTheSameOutputForOneFile(t *testing.T) {
	testenv.RequireLong(t)
	collector := buildProgram(t, ".cache/otelcol")
	t.Parallel()
	const spans = 20
	run := func(start func(*otelFixture)) (output []string) {
		o := newOtelFixture(t)
		server := grpc.NewServer()
		recorder := &spanRecorder{received: make(chan string, 10*spans)}
		l, err := testbed.Listen(o.host + ":26317")
		if err != nil {
			t.Fatal(err)
		}
		ptraceotlp.RegisterGRPCServer(server, recorder)
		go func() { _ = server.Serve(l) }()
		defer server.Stop()
		o.configure(fmt.Sprintf(collectorConfig, o.host))
		start(o)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		o.newHTTPSender("a").sendSpans(ctx, spans)
		o.waitUntil(time.Minute, "the spans arrive", func() bool { return len(recorder.received) >= 2*spans })
		for o.stop(); len(recorder.received) > 0; {
			output = append(output, <-recorder.received)
		}
		slices.Sort(output)
		return output
	}
	want := run(func(o *otelFixture) { o.spawn([]string{collector, "--config", o.path("config.alloy")}) })
	got := run(func(o *otelFixture) { o.args = []string{"--config.format=otelcol"}; o.start() })
	if !slices.Equal(got, want) {
		t.Errorf("divvy has sent\n%q\nand the Collector\n%q", got, want)
	}
}
