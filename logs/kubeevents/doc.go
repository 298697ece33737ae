// Package kubeevents converts the events of a Kubernetes cluster to log lines.
//
//	list, watch ─► changes, by version ─► Sink.Append ─► cursor ─► disk, successors, next owner
//
// Each creation or repetition of an event yields a line; a deletion does not. The API server gives
// every change a resource version, and a watch delivers changes in that order. The last version
// sent therefore determines exactly which events are new: it distinguishes events within one
// second, and filters out the duplicates in a list.
//
// In a cluster, each configured namespace is one of singleton.Tasks; without a list of namespaces, one task
// covers all. The next owner resumes from the cursor. The successors of a killed node resume from a
// position that had been delivered a few seconds earlier. They resend later events with the same
// timestamp and text, so Loki stores them once.
//
// Invariant: a cursor advances only after the sink has accepted the events before it. If the
// process is killed in between, the events are read again with the same Origin.ID and At, so that a
// queue can drop the duplicates.
//
// Invariant: a request that the API server rejects is reported with its verb, resource and
// namespace, and retried.
//
// Invariant: maxHeld bounds the events in memory for each task, however many exist.
//
// Limitations: the API server keeps events for an hour by default, so a longer outage loses some.
// If a cluster is restored from a backup and its resource versions go back, the events of the last
// second sent are duplicated.
package kubeevents
