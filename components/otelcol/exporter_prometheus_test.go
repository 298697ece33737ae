package otelcol

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/prometheus/client_golang/prometheus"
	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/pmetric"

	"github.com/divvy-collector/divvy/components/args"
	kinds "github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/sinktest"
)

// A failingSink rejects batches while err is set.
type failingSink struct {
	telemetry.Sink
	err error
}

func (s *failingSink) Append(b *telemetry.Batch) error {
	if s.err != nil {
		return s.err
	}
	return s.Sink.Append(b)
}

// runPrometheusExporter runs the component until the test ends.
func runPrometheusExporter(t *testing.T, env kinds.Env, sink telemetry.Sink) *prometheusExporter {
	t.Helper()
	var a prometheusArguments
	a.SetToDefault()
	a.ForwardTo = []args.Receiver{{Sink: sink}}
	env.ID = "test"
	env.Registry = prometheus.NewRegistry()
	env.Export = func(any) {}
	p, err := newPrometheusExporter(env, a)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { _ = p.Run(ctx) })
	t.Cleanup(func() { cancel(); running.Wait() })
	synctest.Wait()
	return p.(*prometheusExporter)
}

func newDeltaRequest(second int) pmetric.Metrics {
	d := pmetric.NewMetrics()
	m := d.ResourceMetrics().AppendEmpty().ScopeMetrics().AppendEmpty().Metrics().AppendEmpty()
	m.SetName("orders")
	m.SetEmptySum().SetAggregationTemporality(pmetric.AggregationTemporalityDelta)
	p := m.Sum().DataPoints().AppendEmpty()
	p.SetIntValue(10)
	p.SetTimestamp(pcommon.Timestamp(second * 1e9))
	return d
}

func TestDeltaRetriedAfterErrorCountsOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		got := sinktest.NewRecorder()
		sink := &failingSink{Sink: got}
		p := runPrometheusExporter(t, kinds.Env{Log: slog.New(slog.DiscardHandler)}, sink)
		f := func(second int, failure error, want float64) {
			t.Helper()
			sink.err = failure
			err := p.gate.Metrics(t.Context(), newDeltaRequest(second))
			if points := got.Points(); (err == nil) != (failure == nil) || points[len(points)-1].V != want {
				t.Errorf("got %v and %+v; want %v and the total %v", err, points, failure, want)
			}
		}
		f(1, nil, 10)
		f(2, errors.New("disk full"), 10)
		f(2, nil, 20)
		f(3, nil, 30)
		f(2, nil, 30)
	})
}
