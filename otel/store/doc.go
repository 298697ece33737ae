// Package store keeps OpenTelemetry data on disk, so that components need not hold it only in memory:
// a [Batch] fills in the [Store] of an exporter, and a [Journal] has a copy of the spans in a sampler.
//
// A Store delivers the OTLP requests of one exporter. It joins small requests and splits oversized
// ones. Package writer isolates failing tenants and requests. A Store has one queue in each of these
// directories, which it opens on first use:
//
//	otlp/       metrics; from older versions, records of any signal
//	logs/
//	traces/
//	traces-0/   traces with sender metadata; likewise for logs. Other numbers are only drained
//	metrics-17/ metrics with sender metadata, by its hash
//	failing/    the quarantine of older versions, for any signal; it is only drained
//
// The format of the records is described in entry.go, and that of a Journal's tombstones in
// journal_tombstones.go.
//
// Invariant: data that a Store has accepted survives kill -9, until the receiver has accepted or
// rejected it.
package store
