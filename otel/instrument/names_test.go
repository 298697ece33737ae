package instrument

import (
	"maps"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

func TestMetricsGetTheCollectorsNames(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		registry := prometheus.NewRegistry()
		addCounter := func(name string, v float64) {
			registry.MustRegister(prometheus.NewCounterFunc(prometheus.CounterOpts{Name: name}, func() float64 { return v }))
		}
		addGauge := func(name string, v float64) {
			registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name}, func() float64 { return v }))
		}

		started := float64(time.Now().Unix() - 90)
		addCounter("otelcol_receiver_accepted_spans_total", 1)
		addCounter("divvy_reloads_total", 2)
		addCounter("process_cpu_seconds_total", 3)
		addGauge("otelcol_exporter_queue_size", 4)
		addGauge("process_start_time_seconds", started)

		families, err := UseCollectorNames(registry).Gather()
		if err != nil {
			t.Fatal(err)
		}

		got := map[string]float64{}
		for _, f := range families {
			got[f.GetName()] = f.Metric[0].GetCounter().GetValue() + f.Metric[0].GetGauge().GetValue()
		}
		want := map[string]float64{
			"otelcol_receiver_accepted_spans": 1,
			"divvy_reloads_total":             2,
			"process_cpu_seconds_total":       3,
			"otelcol_process_cpu_seconds":     3,
			"otelcol_exporter_queue_size":     4,
			"process_start_time_seconds":      started,
			"otelcol_process_uptime":          90,
		}
		if !maps.Equal(got, want) {
			t.Errorf("got %v; want %v", got, want)
		}
	})
}
