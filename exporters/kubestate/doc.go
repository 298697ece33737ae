// Package kubestate serves the series of kube-state-metrics for prometheus.exporter.kube_state.
// The library generates the series of an object; the watches and the pages are divvy's own.
//
//	namespaces ─► shards ─► targets ─► prometheus.scrape
//	                │                        │
//	    View ─► assigned ─► watch ─► store ─► page
//
// A Shard is a resource, or the pods of one namespace. An object never changes its shard, so no
// target marks a series stale that another one writes.
//
// A node watches a shard while it is the owner or the successor of its target, now or after an
// announced change. A scrape of any other shard starts a watch too, and waits for its list. The
// pages are thus correct even if the scrape is not clustered, or has relabelled the URL.
//
// Invariant: a page has all objects of its shard. A missing object would get staleness markers,
// which restart pending alerts.
//
// Invariant: a page does not depend on the node that serves it.
//
// Limitations: a shard cannot be divided, and custom resources are not supported.
package kubestate
