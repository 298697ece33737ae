package runner

import (
	"context"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.opentelemetry.io/collector/component"
	"go.opentelemetry.io/collector/consumer"
	"go.opentelemetry.io/collector/pdata/pmetric"
	"go.opentelemetry.io/collector/receiver"

	"github.com/divvy-collector/divvy/base/backoff"
	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/otel"
)

// newPollerFactory returns receivers that call collect every ten seconds. Their Shutdown waits for it.
func newPollerFactory(starts *atomic.Int64, collect func()) component.Factory {
	create := func(_ context.Context, _ receiver.Settings, _ component.Config, next consumer.Metrics) (receiver.Metrics, error) {
		ctx, cancel := context.WithCancel(context.Background())
		done := make(chan struct{})
		poll := func() {
			defer close(done)
			for backoff.Sleep(ctx, 10*time.Second) {
				collect()
				d := pmetric.NewMetrics()
				d.ResourceMetrics().AppendEmpty()
				_ = next.ConsumeMetrics(ctx, d)
			}
		}

		return struct {
			component.StartFunc
			component.ShutdownFunc
		}{
			func(context.Context, component.Host) error { starts.Add(1); go poll(); return nil },
			func(context.Context) error { cancel(); <-done; return nil },
		}, nil
	}
	return receiver.NewFactory(component.MustNewType("poller"), nil, receiver.WithMetrics(create, component.StabilityLevelBeta))
}

func TestOverdueReceiverIsReplacedAndReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var starts, sendTime atomic.Int64
		var hangs atomic.Bool
		release := make(chan struct{})
		collect := func() {
			if hangs.Load() {
				<-release
			}
		}

		gate := otel.NewGate("next")
		gate.Open(otel.Input{Metrics: func(ctx context.Context, _ pmetric.Metrics) error {
			backoff.Sleep(ctx, time.Duration(sendTime.Swap(0)))
			return nil
		}})
		outlet := &otel.Outlet{}
		outlet.Set(otel.Targets{Metrics: []*otel.Gate{gate}})

		health := cell.New[error](nil)
		r := New(Config{
			Name:     "x",
			Factory:  func() component.Factory { return newPollerFactory(&starts, collect) },
			Log:      slog.New(slog.DiscardHandler),
			Registry: prometheus.NewRegistry(),
			Next:     outlet,
			Report:   func(err error) { health.Set(err) },
		}, Blueprint{Schedule: Schedule{Interval: 10 * time.Second}})

		ctx, cancel := context.WithCancel(t.Context())
		stopped := make(chan error)
		go func() { stopped <- r.Run(ctx) }()

		f := func(wait time.Duration, wantStarts int64, wantHealth error) {
			t.Helper()
			time.Sleep(wait)
			synctest.Wait()
			if starts.Load() != wantStarts || health.Load() != wantHealth {
				t.Errorf("got %d starts and %v; want %d and %v", starts.Load(), health.Load(), wantStarts, wantHealth)
			}
		}

		sendTime.Store(int64(5 * time.Minute)) // a slow output is no reason
		f(10*time.Minute, 1, nil)

		hangs.Store(true)
		f(41*time.Second, 2, errOverdue)
		hangs.Store(false)
		f(10*time.Second, 2, nil)

		hangs.Store(true) // the grace period doubles, so few collections pile up
		f(time.Hour, 8, errOverdue)

		cancel()
		<-stopped
		close(release)
	})
}
