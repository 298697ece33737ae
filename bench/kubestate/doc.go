// Package kubestate compares the cost of prometheus.exporter.kube_state with that of
// kube-state-metrics and vmagent. It has only a benchmark, which make bench-state runs on Linux.
// docs/dev/benchmarks.md describes the method.
package kubestate
