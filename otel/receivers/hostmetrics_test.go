package receivers

import (
	"context"
	"errors"
	"sync"
	"testing"

	"go.opentelemetry.io/collector/component"
	"go.opentelemetry.io/collector/confmap"
	"go.opentelemetry.io/collector/consumer"
	"go.opentelemetry.io/collector/pdata/pmetric"
	"go.opentelemetry.io/collector/receiver"
	metricnoop "go.opentelemetry.io/otel/metric/noop"
	tracenoop "go.opentelemetry.io/otel/trace/noop"
	"go.uber.org/zap"
)

// A reload creates a receiver for validation while another one may be starting. Only the race
// detector finds a missing lock.
func TestHostMetricsAreCreatedWhileOthersStart(t *testing.T) {
	factory := HostMetrics()
	cfg := factory.CreateDefaultConfig()
	if err := confmap.NewFromStringMap(map[string]any{"scrapers::memory": nil}).Unmarshal(cfg); err != nil {
		t.Fatal(err)
	}

	settings := receiver.Settings{
		ID:             component.NewID(factory.Type()),
		Logger:         zap.NewNop(),
		MeterProvider:  metricnoop.NewMeterProvider(),
		TracerProvider: tracenoop.NewTracerProvider(),
	}
	discard, err := consumer.NewMetrics(func(context.Context, pmetric.Metrics) error { return nil })
	if err != nil {
		t.Fatal(err)
	}

	var running sync.WaitGroup
	for range 8 {
		running.Go(func() {
			r, err := factory.CreateMetrics(t.Context(), settings, cfg, discard)
			if err == nil {
				err = errors.Join(r.Start(t.Context(), nil), r.Shutdown(t.Context()))
			}
			if err != nil {
				t.Error(err)
			}
		})
	}
	running.Wait()
}
