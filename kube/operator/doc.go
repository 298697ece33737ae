// Package operator turns the custom resources of the Prometheus operator
// (PodMonitor, ServiceMonitor, Probe, ScrapeConfig) into jobs with final targets.
//
//	objects ─► scrape configuration ─► discovery ─► relabelling ─► jobs ─► Publish
//	   ▲               ▲                  ▲
//	 a watch    secrets, config maps   watches that all jobs share
//
// An Engine watches the objects of one kind. The generator of the Prometheus operator translates
// each object separately, so an invalid object does not affect others: it has no jobs, and Objects
// reports the reason. The jobs depend only on the state of the API server, so a restart does not
// change them.
//
// Targets are relabelled here, once per job and changed target group, so that sharding uses their
// final labels.
//
// There is one watch for each resource and configured namespace, so watching all namespaces is
// cheaper than naming many.
//
// While the API server is unavailable, the last state is kept. An Engine publishes no jobs and is
// not Synced until its initial sync is complete. A permanently denied request counts as synced, and
// is reported.
//
// Invariant: a job that did not change is the same pointer in the next list.
// Invariant: two targets of a list never have the same URL and public labels; the
// first job by name has them.
// Invariant: with Config.Isolation, each series of a restricted object has its namespace.
// Invariant: Publish is called by one goroutine at a time, never after Run has
// returned.
//
// The package neither scrapes targets nor assigns them to nodes.
package operator
