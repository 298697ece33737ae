package batch

import (
	"testing"
	"testing/synctest"
	"time"

	"go.opentelemetry.io/collector/processor"
	"go.opentelemetry.io/collector/processor/batchprocessor"
	"go.opentelemetry.io/otel/metric/noop"
	"go.uber.org/zap"

	"github.com/divvy-collector/divvy/otel"
	"github.com/divvy-collector/divvy/otel/store"
)

func TestBatchClosesAtSizeOrTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		set := processor.Settings{Logger: zap.NewNop(), MeterProvider: noop.NewMeterProvider()}
		b, err := newBatcher(set, &batchprocessor.Config{Timeout: 10 * time.Second, SendBatchSize: 5, SendBatchMaxSize: 8}, otel.Input{})
		if err != nil {
			t.Fatal(err)
		}
		f := func(after time.Duration, items int, number uint64, wait time.Duration) {
			t.Helper()
			time.Sleep(after)
			if got, want := b.addToBatch(items, 0), (store.Batch{Number: number, Wait: wait, MaxItems: 8}); got != want {
				t.Errorf("got %+v; want %+v", got, want)
			}
		}
		f(0, 2, 0, 10*time.Second)
		f(3*time.Second, 2, 0, 7*time.Second)
		f(0, 1, 0, 0)
		f(time.Second, 1, 1, 10*time.Second)
		f(9*time.Second, 1, 1, time.Second)
		f(time.Minute, 4, 2, 10*time.Second)
	})
}
