package otelcol

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.opentelemetry.io/collector/pdata/pmetric"

	"github.com/divvy-collector/divvy/components/args"
	"github.com/divvy-collector/divvy/otel"
	kinds "github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry/sinktest"
)

// A stubComponent is an idle component through which a test reaches a pipeline.
type stubComponent[A any] struct{}

func (stubComponent[A]) Run(ctx context.Context) error { <-ctx.Done(); return nil }
func (stubComponent[A]) Update(A) error                { return nil }

// startDeltaPipeline runs deltatocumulative with these arguments before a Prometheus exporter.
// It returns the input of the processor, the samples, and a function that replaces the arguments.
func startDeltaPipeline(t *testing.T, arguments string) (input *otel.Gate, got *sinktest.Recorder, reload func(string)) {
	type sinkExports struct {
		Receiver args.Receiver `alloy:"receiver,attr"`
	}
	type sourceArguments struct {
		To Consumer `alloy:"to,attr"`
	}
	got = sinktest.NewRecorder()
	sink := kinds.Of[struct{}, sinkExports]("test.sink", func(env kinds.Env, _ struct{}) (kinds.Instance[struct{}], error) {
		env.Export(sinkExports{args.Receiver{Sink: got}})
		return stubComponent[struct{}]{}, nil
	})
	source := kinds.Of[sourceArguments, struct{}]("test.source", func(_ kinds.Env, a sourceArguments) (kinds.Instance[sourceArguments], error) {
		input = a.To.Door
		return stubComponent[sourceArguments]{}, nil
	})
	config := func(arguments string) string {
		return strings.NewReplacer("; ", "\n", "EXPORTER", "otelcol.exporter.prometheus.x.input").Replace(fmt.Sprintf(`
			test.source "x" { to = otelcol.processor.deltatocumulative.x.input }
			otelcol.processor.deltatocumulative "x" { %s }
			otelcol.processor.batch "x" { output { metrics = [EXPORTER] } }
			otelcol.processor.attributes "x" { output { metrics = [EXPORTER] } }
			otelcol.exporter.debug "x" { }
			otelcol.exporter.prometheus "x" { forward_to = [test.sink.x.receiver] }
			test.sink "x" { }`, arguments))
	}
	n := startNode(t, t.TempDir(), config(arguments), sink, source)
	synctest.Wait()
	return input, got, func(arguments string) { n.load(config(arguments)); synctest.Wait() }
}

func sendWorkerDelta(t *testing.T, input *otel.Gate, pid, second int) {
	t.Helper()
	if err := input.Metrics(t.Context(), newWorkerRequest(pid, second, pmetric.AggregationTemporalityDelta)); err != nil {
		t.Fatal(err)
	}
	time.Sleep(time.Second)
}

func TestWorkersShareOneTotalBehindDeltaToCumulative(t *testing.T) {
	f := func(arguments string, want ...float64) {
		synctest.Test(t, func(t *testing.T) {
			input, got, _ := startDeltaPipeline(t, arguments)
			for i := range 4 {
				sendWorkerDelta(t, input, i%2, 1+i)
			}
			if values := listValues(got, "orders"); !slices.Equal(values, want) {
				t.Errorf("%s: got %v; want %v", arguments, values, want)
			}
		})
	}
	f(`output { metrics = [EXPORTER] }`, 0, 10, 20, 30, 40)
	f(`max_stale = "5m"; output { metrics = [otelcol.processor.batch.x.input] }`, 0, 10, 20, 30, 40)
	// The processor itself accumulates in all other configurations, and each worker has its own series.
	f(`max_streams = 1; output { metrics = [EXPORTER] }`, 10, 20)
	f(`output { metrics = [otelcol.processor.attributes.x.input] }`, 10, 10, 20, 20)
	f(`output { metrics = [EXPORTER, otelcol.exporter.debug.x.input] }`, 10, 10, 20, 20)
}

func TestDelegatedTotalIsNotRepeatedAfterBypassEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		input, got, reload := startDeltaPipeline(t, `output { metrics = [EXPORTER] }`)
		sendWorkerDelta(t, input, 1, 1)
		sendWorkerDelta(t, input, 1, 2)
		reload(`max_stale = "1h"; output { metrics = [EXPORTER] }`)
		sendWorkerDelta(t, input, 1, 3)
		time.Sleep(3 * time.Minute)
		if values := listValues(got, "orders"); !slices.Equal(values, []float64{0, 10, 20, 10}) {
			t.Errorf("got %v; want 0, 10, 20, 10", values)
		}
	})
}
