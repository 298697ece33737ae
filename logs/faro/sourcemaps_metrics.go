package faro

import (
	"errors"
	"io/fs"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

// SourceMapMetrics outlive SourceMaps. They have no label for the origin, which any sender can choose.
type SourceMapMetrics struct {
	cached           prometheus.Gauge
	downloads, reads *prometheus.CounterVec
}

// NewSourceMapMetrics registers the metrics, unless reg is nil.
func NewSourceMapMetrics(reg prometheus.Registerer) *SourceMapMetrics {
	const prefix = "faro_receiver_sourcemap_"
	f := promauto.With(reg)
	return &SourceMapMetrics{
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

func (m *SourceMapMetrics) countRead(err error) {
	result := "ok"
	if errors.Is(err, fs.ErrNotExist) {
		result = "not_found"
	} else if err != nil {
		result = "error"
	}
	m.reads.WithLabelValues(result).Inc()
}
