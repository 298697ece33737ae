package remotewrite

import (
	"sync"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
)

// writerMetrics holds the metrics of the whole Writer. Their names contain "wal" for compatibility
// with dashboards; the queue and the series table replace the WAL.
type writerMetrics struct {
	all                 []prometheus.Collector
	created, removed    prometheus.Counter
	appended, exemplars prometheus.Counter
}

// newWriterMetrics returns the metrics of w, not registered yet.
func newWriterMetrics(w *Writer) *writerMetrics {
	m := &writerMetrics{}
	const wal = "prometheus_remote_write_wal_"
	counter := func(name, help string) prometheus.Counter {
		c := prometheus.NewCounter(prometheus.CounterOpts{Name: wal + name, Help: help})
		m.all = append(m.all, c)
		return c
	}
	gauge := func(name, help string, f func(*state) float64) {
		m.all = append(m.all, prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: wal + name, Help: help},
			func() float64 { return f(w.state.Load()) }))
	}

	m.created = counter("storage_created_series_total", "Series that were resolved for the first time.")
	m.removed = counter("storage_removed_series_total", "Series that were released.")
	m.appended = counter("samples_appended_total", "Samples and native histograms that were appended.")
	m.exemplars = counter("exemplars_appended_total", "Exemplars that were appended.")
	counter("metadata_updates_total", "Always 0: metadata is kept with the series.")
	counter("out_of_order_samples_total", "Always 0: only the receiver detects out-of-order samples.")

	gauge("storage_active_series", "Series that are held.",
		func(st *state) float64 { return float64(st.current.table.Size()) })
	gauge("storage_deleted_series", "Series that are held under rules that have changed since.", func(st *state) float64 {
		n := 0
		for _, g := range st.older {
			n += g.table.Size()
		}
		return float64(n)
	})

	// Dashboards subtract the series of each endpoint from this one, so it has no url label.
	m.all = append(m.all, prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: storagePrefix + "highest_timestamp_in_seconds",
		Help: "Highest timestamp committed to the queue of any endpoint, Unix seconds.",
	}, func() float64 {
		var highest int64
		for _, e := range w.state.Load().endpoints {
			highest = max(highest, e.metrics.highest.load())
		}
		return float64(highest) / 1000
	}))
	return m
}

// A maxTimestamp tracks the highest timestamp observed, in Unix milliseconds.
type maxTimestamp struct {
	mu    sync.Mutex
	value int64
	gauge prometheus.Gauge // in seconds
}

// newMaxTimestamp returns a maxTimestamp that starts at zero and is exported through g.
func newMaxTimestamp(g prometheus.Gauge) *maxTimestamp { return &maxTimestamp{gauge: g} }

// observe raises the maximum to t if t is higher.
func (m *maxTimestamp) observe(t int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if t > m.value {
		m.value = t
		m.gauge.Set(float64(t) / 1000)
	}
}

// load returns the highest time so far.
func (m *maxTimestamp) load() int64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.value
}

// readCounter returns the current value of c.
func readCounter(c prometheus.Counter) float64 {
	var m dto.Metric
	if err := c.Write(&m); err != nil {
		return 0
	}
	return m.GetCounter().GetValue()
}
