// Package prometheus holds the adapters of the prometheus.* components that scrape,
// receive, process and send metrics. The adapters of prometheus.exporter.* are in
// package exporter, and the adapters of prometheus.operator.* in package kubernetes.
package prometheus
