package instrument

import (
	"slices"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
)

// processNames maps metrics of the process to the Collector's names for them.
var processNames = map[string]string{
	"process_cpu_seconds_total":     "otelcol_process_cpu_seconds",
	"process_resident_memory_bytes": "otelcol_process_memory_rss",
	"go_memstats_heap_alloc_bytes":  "otelcol_process_runtime_heap_alloc_bytes",
	"go_memstats_alloc_bytes_total": "otelcol_process_runtime_total_alloc_bytes",
	"go_memstats_sys_bytes":         "otelcol_process_runtime_total_sys_memory_bytes",
}

// UseCollectorNames returns the metrics of g with the names that a Collector has by default: the
// counters otelcol_* lack the suffix _total, and the metrics otelcol_process_* are added.
//
// A counter is not served under both names, because an exporter that appends the suffix to scraped
// metrics would send each series twice.
func UseCollectorNames(g prometheus.Gatherer) prometheus.GathererFunc {
	return func() ([]*dto.MetricFamily, error) {
		families, err := g.Gather()

		var out []*dto.MetricFamily
		for _, f := range families {
			out = appendWithCollectorNames(out, f)
		}

		slices.SortFunc(out, func(a, b *dto.MetricFamily) int { return strings.Compare(a.GetName(), b.GetName()) })
		return out, err
	}
}

func appendWithCollectorNames(out []*dto.MetricFamily, f *dto.MetricFamily) []*dto.MetricFamily {
	name := f.GetName()
	switch {
	case strings.HasPrefix(name, "otelcol_") && f.GetType() == dto.MetricType_COUNTER:
		return append(out, renameFamily(f, strings.TrimSuffix(name, "_total")))
	case processNames[name] != "":
		return append(out, f, renameFamily(f, processNames[name]))
	case name == "process_start_time_seconds":
		return append(out, f, deriveUptime(f))
	}
	return append(out, f)
}

func renameFamily(f *dto.MetricFamily, name string) *dto.MetricFamily {
	return &dto.MetricFamily{Name: &name, Help: f.Help, Type: f.Type, Metric: f.Metric}
}

// deriveUptime returns the time since the start time in f.
func deriveUptime(f *dto.MetricFamily) *dto.MetricFamily {
	uptime := &dto.MetricFamily{
		Name: new("otelcol_process_uptime"),
		Help: new("Seconds since the start of the process."),
		Type: dto.MetricType_COUNTER.Enum(),
	}

	nowSeconds := float64(time.Now().UnixMilli()) / 1000
	for _, m := range f.Metric {
		counter := &dto.Counter{Value: new(nowSeconds - m.GetGauge().GetValue())}
		uptime.Metric = append(uptime.Metric, &dto.Metric{Label: m.Label, Counter: counter})
	}
	return uptime
}
