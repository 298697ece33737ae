package otelcol

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.opentelemetry.io/collector/pdata/pmetric"

	kinds "github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/sinktest"
)

// A slowSink takes a second for its first Append, and a minute for each Flush.
type slowSink struct {
	telemetry.Sink
	hasAppended atomic.Bool
}

func (s *slowSink) Append(b *telemetry.Batch) error {
	if !s.hasAppended.Swap(true) {
		time.Sleep(time.Second)
	}
	return s.Sink.Append(b)
}

func (s *slowSink) Flush(ctx context.Context) error {
	time.Sleep(time.Minute)
	return s.Sink.Flush(ctx)
}

// listValues returns the values of the series whose labels contain name, in the order of arrival.
func listValues(sink *sinktest.Recorder, name string) (values []float64) {
	for _, p := range sink.Points() {
		if strings.Contains(p.Series, name) {
			values = append(values, p.V)
		}
	}
	return values
}

// newWorkerRequest returns a counter of one process of a service.
func newWorkerRequest(pid, second int, temporality pmetric.AggregationTemporality) pmetric.Metrics {
	d := newDeltaRequest(second)
	r := d.ResourceMetrics().At(0)
	r.Resource().Attributes().PutStr("service.name", "shop")
	r.Resource().Attributes().PutInt("process.pid", int64(pid))
	sum := r.ScopeMetrics().At(0).Metrics().At(0).Sum()
	sum.SetIsMonotonic(true)
	sum.SetAggregationTemporality(temporality)
	return d
}

func TestConcurrentTotalsAreAppendedInOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		got := sinktest.NewRecorder()
		p := runPrometheusExporter(t, kinds.Env{Log: slog.New(slog.DiscardHandler)}, &slowSink{Sink: got})
		var requests sync.WaitGroup
		defer requests.Wait()
		for _, d := range []pmetric.Metrics{newDeltaRequest(1), newDeltaRequest(2), newDeltaRequest(3), newStartedMetrics(1, 2)} {
			requests.Go(func() {
				if err := p.gate.Metrics(t.Context(), d); err != nil {
					t.Error(err)
				}
			})
			synctest.Wait()
		}
		if len(listValues(got, `"c_total"`)) != 1 {
			t.Error("a request without deltas waits for the totals")
		}
		time.Sleep(2 * time.Second) // no commit has ended
		if values := listValues(got, "orders"); !slices.Equal(values, []float64{10, 20, 30}) {
			t.Errorf("got the totals %v; want 10, 20, 30", values)
		}
	})
}

func TestZeroPrecedesFirstTotalAfterFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		got := sinktest.NewRecorder()
		sink := &failingSink{Sink: got}
		p := runPrometheusExporter(t, kinds.Env{Log: slog.New(slog.DiscardHandler)}, sink)
		time.Sleep(time.Second)
		second := int(time.Now().Unix())
		for _, sink.err = range []error{errors.New("disk full"), nil} {
			err := p.gate.Metrics(t.Context(), newWorkerRequest(1, second, pmetric.AggregationTemporalityDelta))
			if (err == nil) != (sink.err == nil) {
				t.Fatalf("got %v; want %v", err, sink.err)
			}
		}
		if !slices.Equal(listValues(got, "orders"), []float64{0, 10}) || len(listValues(got, "target_info")) != 1 {
			t.Errorf("got %+v; want 0, 10 and one sample of target_info", got.Points())
		}
	})
}

func TestCollidingCumulativeStreamsCauseWarning(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		p := runPrometheusExporter(t, kinds.Env{Log: slog.New(slog.NewTextHandler(&log, nil))}, sinktest.NewRecorder())
		for i, want := range []int{0, 0, 0, 1, 1, 1} {
			d := newWorkerRequest(1, 1+i, pmetric.AggregationTemporalityCumulative)
			d.ResourceMetrics().At(0).Resource().Attributes().PutInt("worker", int64(i%2))
			if err := p.gate.Metrics(t.Context(), d); err != nil {
				t.Fatal(err)
			}
			const remedy = "service.instance.id"
			if health := p.Health().Message; strings.Count(log.String(), remedy) != want || strings.Count(health, remedy) != want {
				t.Errorf("request %d: got log %q and health %q; want %d warnings in each", i, log.String(), health, want)
			}
		}
	})
}
