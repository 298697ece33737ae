package sourcemaps

import (
	"errors"
	"io/fs"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

// Metrics outlive a Store. They have no label for the origin, which any sender can choose.
type Metrics struct {
	cached           prometheus.Gauge
	downloads, reads *prometheus.CounterVec
}

// NewMetrics registers the metrics, unless reg is nil.
func NewMetrics(reg prometheus.Registerer) *Metrics {
	const prefix = "faro_receiver_sourcemap_"
	f := promauto.With(reg)
	return &Metrics{
		cached: f.NewGauge(prometheus.GaugeOpts{
			Name: prefix + "cache_size",
			Help: "Scripts in the cache of source maps.",
		}),
		downloads: f.NewCounterVec(prometheus.CounterOpts{
			Name: prefix + "downloads_total",
			Help: "Downloads of scripts and source maps.",
		}, []string{"http_status"}),
		reads: f.NewCounterVec(prometheus.CounterOpts{
			Name: prefix + "file_reads_total",
			Help: "Reads of source maps on disk.",
		}, []string{"status"}),
	}
}

func (m *Metrics) countRead(err error) {
	result := "ok"
	if errors.Is(err, fs.ErrNotExist) {
		result = "not_found"
	} else if err != nil {
		result = "error"
	}
	m.reads.WithLabelValues(result).Inc()
}
