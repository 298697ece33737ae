package instrument

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
)

func TestFailedAttemptsAreOmittedAndMetricsAreUnregistered(t *testing.T) {
	registry := prometheus.NewRegistry()
	settings, unregister, err := NewTelemetry(Config{Log: slog.New(slog.DiscardHandler), Registry: registry, Stored: true})
	if err != nil {
		t.Fatal(err)
	}
	for _, prefix := range []string{SentPrefix, FailedPrefix} {
		counter, err := settings.MeterProvider.Meter("test").Int64Counter(prefix + "spans")
		if err != nil {
			t.Fatal(err)
		}
		counter.Add(t.Context(), 1)
	}
	if got, err := registry.Gather(); err != nil || len(got) != 1 || !strings.HasPrefix(got[0].GetName(), SentPrefix) {
		t.Errorf("got %v, %v; want only the sent spans", got, err)
	}
	unregister()
	if got, err := registry.Gather(); err != nil || len(got) != 0 {
		t.Errorf("after unregister: got %v, %v", got, err)
	}
}
