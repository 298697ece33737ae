// Package targets discovers the targets of Kubernetes pods through the API server or a kubelet, with
// the labels that Prometheus gives them.
//
// Prometheus' discoverer keeps every pod in the cache of an informer, which takes several times the
// memory of the targets. This one converts a pod when it arrives and keeps only its targets. When a
// node or a namespace changes, it replaces the attached labels in these targets.
//
// The roles endpoints and endpointslice must look pods up. They run Prometheus' discoverers on packed
// caches; see package targets.
//
// With Sharing, there is one watch for each host that package owner selects. While one set of
// watches replaces another, a pod may be in two groups.
//
// Invariant: the targets are a function of the pods, nodes and namespaces, regardless of the order
// of their changes.
package targets
