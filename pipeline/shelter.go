package pipeline

import (
	"log/slog"
	"sync"

	"github.com/prometheus/client_golang/prometheus"
)

// A safeCollector keeps a collector that panics from ending the process. Collectors
// of libraries do that for label values that are not UTF-8, in goroutines of
// the registry, where nobody else can recover. The metrics that it has not
// sent by then are missing, and the log says so once.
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
