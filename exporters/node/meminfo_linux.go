package node

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/node_exporter/collector"
)

// A meminfoCollector exports every field of /proc/meminfo, as older versions of node_exporter did.
// The current version omits the fields that its library lacks, such as KReclaimable.
type meminfoCollector string // path of the file

func newMeminfoCollector(*slog.Logger) (collector.Collector, error) {
	return meminfoCollector(filepath.Join(readFlag("path.procfs"), "meminfo")), nil
}

// Update reads lines such as "Active(anon):  123 kB".
func (m meminfoCollector) Update(ch chan<- prometheus.Metric) error {
	text, err := os.ReadFile(string(m))
	if err != nil {
		return err
	}

	for line := range strings.Lines(string(text)) {
		fields := strings.Fields(line)
		if len(fields) < 2 {
			continue
		}

		value, err := strconv.ParseFloat(fields[1], 64)
		if err != nil {
			return fmt.Errorf("read %s: %w", m, err)
		}

		name := strings.NewReplacer("(", "_", ")", "", ":", "").Replace(fields[0])
		if len(fields) > 2 {
			name += "_bytes"
			value *= 1024
		}
		desc := prometheus.NewDesc("node_memory_"+name, "Memory information field "+name+".", nil, nil)
		ch <- prometheus.MustNewConstMetric(desc, prometheus.GaugeValue, value)
	}
	return nil
}
