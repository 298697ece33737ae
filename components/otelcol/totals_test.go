package otelcol

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/pmetric"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/components/args"
	"github.com/divvy-collector/divvy/otel"
	"github.com/divvy-collector/divvy/pipeline"
	kinds "github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry/sinktest"
)

// A nodePair is a cluster of the nodes a and b, which write to one receiver.
type nodePair struct {
	t        *testing.T
	inputs   [2]*otel.Gate
	received *sinktest.Recorder
	isSplit  atomic.Bool // requests between the nodes hang
}

// startNodePair runs a component with these arguments before a Prometheus exporter. It must be called in a
// synctest bubble.
func startNodePair(t *testing.T, kind, arguments string) *nodePair {
	type sinkExports struct {
		Receiver args.Receiver `alloy:"receiver,attr"`
	}
	type sourceArguments struct {
		To Consumer `alloy:"to,attr"`
	}
	config := fmt.Sprintf(`
		test.source "x" { to = otelcol.%[1]s.x.input }
		otelcol.%[1]s "x" {
			%[2]s
			output { metrics = [otelcol.exporter.prometheus.x.input] }
		}
		otelcol.exporter.prometheus "x" { forward_to = [test.sink.x.receiver] }
		test.sink "x" { }`, kind, arguments)

	p := &nodePair{t: t, received: sinktest.NewRecorder()}
	sink := kinds.Of[struct{}, sinkExports]("test.sink", func(env kinds.Env, _ struct{}) (kinds.Instance[struct{}], error) {
		env.Export(sinkExports{args.Receiver{Sink: p.received}})
		return stubComponent[struct{}]{}, nil
	})
	view := cell.New(owner.NewView(owner.Member{Name: "a"}, owner.Member{Name: "b"}))
	nodes := map[string]*node{}

	for i, name := range []string{"a", "b"} {
		source := kinds.Of[sourceArguments, struct{}]("test.source", func(_ kinds.Env, a sourceArguments) (kinds.Instance[sourceArguments], error) {
			p.inputs[i] = a.To.Door
			return stubComponent[sourceArguments]{}, nil
		})
		ask := func(ctx context.Context, to, id string, request []byte) ([]byte, error) {
			if p.isSplit.Load() {
				<-ctx.Done()
				return nil, ctx.Err()
			}
			return nodes[to].Answer(t.Context(), id, name, request)
		}
		env := kinds.Env{Dir: t.TempDir(), Self: name, View: view}
		nodes[name] = startPipeline(t, pipeline.Config{Env: env, Ask: ask, Kinds: []kinds.Kind{sink, source}}, config)
	}
	synctest.Wait()
	return p
}

// checkTotals compares the sum of the last values of the series that match expr with want, and the
// number of these series.
func (p *nodePair) checkTotals(expr string, series int, want float64) {
	p.t.Helper()
	time.Sleep(2*time.Minute + time.Second) // two flushes

	last := map[string]float64{}
	for _, point := range p.received.Points() {
		if regexp.MustCompile(expr).MatchString(point.Series) {
			last[point.Series] = point.V
		}
	}

	sum := 0.0
	for v := range maps.Values(last) {
		sum += v
	}
	if len(last) != series || sum != want {
		p.t.Errorf("%s: got %v; want %d series with the sum %v", expr, last, series, want)
	}
}

func TestSpreadDeltasAddUp(t *testing.T) {
	f := func(kind, arguments string) {
		synctest.Test(t, func(t *testing.T) {
			p := startNodePair(t, kind, arguments)
			for i := range 6 {
				sendWorkerDelta(t, p.inputs[i%2], 1, 1+i)
			}
			p.checkTotals(`"orders_total", collector_instance_id="[ab]"`, 2, 60)
		})
	}
	f("processor.batch", "")
	f("processor.interval", "")
	f("processor.deltatocumulative", "")
	f("processor.deltatocumulative", `max_stale = "1h"`)
}

func TestEachNodeExtendsTheLabelOfAnEarlierCollector(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := startNodePair(t, "processor.batch", "")
		for i := range 4 {
			d := newDeltaRequest(1 + i)
			point := d.ResourceMetrics().At(0).ScopeMetrics().At(0).Metrics().At(0).Sum().DataPoints().At(0)
			point.Attributes().PutStr(otel.NodeAttribute, "agent-a")
			if err := p.inputs[i%2].Metrics(t.Context(), d); err != nil {
				t.Fatal(err)
			}
		}
		p.checkTotals(`collector_instance_id="agent-a/[ab]"`, 2, 40)
	})
}

func TestSpreadCumulativeStreamsHaveOneSeriesEach(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := startNodePair(t, "processor.batch", "")
		for i := range 8 {
			d := newWorkerRequest(i%2, 1+i, pmetric.AggregationTemporalityCumulative)
			if err := p.inputs[i/2%2].Metrics(t.Context(), d); err != nil {
				t.Fatal(err)
			}
		}
		p.checkTotals("orders_total", 2, 20)
	})
}

// newCallSide returns a span of call n. The services are named after the kinds of their spans.
func newCallSide(n int, kind ptrace.SpanKind) ptrace.Traces {
	d := ptrace.NewTraces()
	r := d.ResourceSpans().AppendEmpty()
	r.Resource().Attributes().PutStr("service.name", strings.ToLower(kind.String()))

	span := r.ScopeSpans().AppendEmpty().Spans().AppendEmpty()
	span.SetKind(kind)
	span.SetTraceID(pcommon.TraceID{1, byte(n)})
	span.SetSpanID(pcommon.SpanID{byte(kind)})
	span.Attributes().PutStr("route", "pay")

	switch kind {
	case ptrace.SpanKindServer:
		span.SetParentSpanID(pcommon.SpanID{byte(ptrace.SpanKindClient)})
	case ptrace.SpanKindConsumer:
		link := span.Links().AppendEmpty()
		link.SetTraceID(span.TraceID())
		link.SetSpanID(pcommon.SpanID{byte(ptrace.SpanKindProducer)})
		span.SetTraceID(pcommon.TraceID{2, byte(n)})
	}
	return d
}

// sendCalls sends 20 calls. The second span of each reaches the node of the first plus offset.
func (p *nodePair) sendCalls(first, second ptrace.SpanKind, offset int) {
	for n := range 20 {
		err := errors.Join(
			p.inputs[n%2].Traces(p.t.Context(), newCallSide(n, first)),
			p.inputs[(n+offset)%2].Traces(p.t.Context(), newCallSide(n, second)))
		if err != nil {
			p.t.Fatal(err)
		}
	}
}

func TestSpreadSpansAddUp(t *testing.T) {
	f := func(kind, arguments, expr string) {
		synctest.Test(t, func(t *testing.T) {
			p := startNodePair(t, kind, arguments)
			p.sendCalls(ptrace.SpanKindClient, ptrace.SpanKindServer, 1)
			p.checkTotals(expr, 2, 20)
		})
	}
	f("connector.count", "", `count_total.*id="[ab]".*job="server"`)
	f("connector.spanmetrics", "histogram { explicit { } }", `calls_total.*id="[ab]".*job="server"`)
	f("connector.spanmetrics", "histogram { explicit { } }", `milliseconds_count.*id="[ab]".*job="server"`)
	f("connector.servicegraph", `dimensions = ["route"]`, `request_total.*client="client", client_route="pay".*server="server"`)
}

func TestServiceGraphPairsLinkedSpansOfTwoNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := startNodePair(t, "connector.servicegraph", "")
		p.sendCalls(ptrace.SpanKindProducer, ptrace.SpanKindConsumer, 1)
		p.checkTotals(`request_total.*client="producer".*server="consumer"`, 2, 20)
	})
}

func TestServiceGraphKeepsSpansThatOwnerDoesNotAccept(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := startNodePair(t, "connector.servicegraph", "")
		p.isSplit.Store(true)
		p.sendCalls(ptrace.SpanKindClient, ptrace.SpanKindServer, 0)
		p.checkTotals(`request_total.*client="client".*server="server"`, 2, 20)
	})
}
