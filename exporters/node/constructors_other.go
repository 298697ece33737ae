//go:build !linux

package node

import (
	"log/slog"

	"github.com/prometheus/client_golang/prometheus"
)

// A Collector collects the metrics of one subsystem of the machine. The collectors of node_exporter
// are omitted here, because they need a C compiler on macOS.
type Collector interface {
	Update(ch chan<- prometheus.Metric) error
}

func isNoDataError(error) bool { return false }

// constructors is empty: there are collectors for Linux only.
var constructors map[string]func(*slog.Logger) (Collector, error)
