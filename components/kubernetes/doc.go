// Package kubernetes adapts Kubernetes resources to the pipeline. The prometheus.operator
// components scrape the targets of custom resources, and the rules and alerts components write
// custom resources to Mimir or Loki. The package also defines the client block of the components
// that use an API server.
//
//	kube/operator (objects -> jobs) ─► scrape/jobs (a pool for each job) ─► forward_to
//
// The four prometheus.operator components share one adapter and differ in the resource that they
// watch.
//
// Invariant: a node owns no shared targets until it has discovered all of them (Primed). A node
// that starts while the API server is unreachable waits for it.
//
// Invariant: the number of metrics does not grow with the number of objects. Errors of individual
// objects are shown on the component's page.
package kubernetes
