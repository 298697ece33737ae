package pipeline

import (
	"log/slog"
	"sync"

	"github.com/prometheus/client_golang/prometheus"
)

// A safeCollector recovers from panics in a collector. Library collectors panic on label values
// that are not UTF-8, in goroutines of the registry, where the panic would crash the process. The
// collector's remaining metrics are omitted, and the first panic is logged.
type safeCollector struct {
	prometheus.Collector
	log  *slog.Logger
	once sync.Once
}

// Collect sends the collector's metrics, up to a panic.
func (s *safeCollector) Collect(ch chan<- prometheus.Metric) {
	defer func() {
		if r := recover(); r != nil {
			s.once.Do(func() { s.log.Error("cannot collect some metrics of the component", "err", r) })
		}
	}()
	s.Collector.Collect(ch)
}
