package main

import (
	"os"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/divvy-collector/divvy/pipeline/component"
)

// A spool is both the arguments and the collector of prometheus.exporter.spool, which counts the
// files in a directory.
type spool struct {
	Directory string `alloy:"directory,attr"`
}

var spoolFiles = prometheus.NewDesc("spool_files", "Files in the directory.", nil, nil)

func openSpool(_ component.Env, s spool) (prometheus.Collector, error) { return s, nil }

// Describe implements prometheus.Collector.
func (spool) Describe(out chan<- *prometheus.Desc) { out <- spoolFiles }

// Collect implements prometheus.Collector.
func (s spool) Collect(out chan<- prometheus.Metric) {
	files, err := os.ReadDir(s.Directory)
	if err != nil {
		out <- prometheus.NewInvalidMetric(spoolFiles, err)
		return
	}
	out <- prometheus.MustNewConstMetric(spoolFiles, prometheus.GaugeValue, float64(len(files)))
}
