// Package kubestate pins the program kube-state-metrics, with which tests and a benchmark compare
// prometheus.exporter.kube_state. Its version must be that of the library in divvy's go.mod. The
// other modules have divvy's versions too, so that both builds share the build cache.
package kubestate
