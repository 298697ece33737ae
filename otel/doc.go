// Package otel runs components of the OpenTelemetry Collector. It is independent of the
// configuration language.
//
//	receiver ─► Outlet ─► Gate ─► processor ─► Outlet ─► Gate ─► Store: write, then acknowledge
//	                                                               └► deliver ─► Gate ─► exporter
//
// The package has three jobs. The files of each have a common prefix, and build on packages below
// internal/otel:
//
//	job                          files         types                 internal packages
//	connect components           connect_*.go  Input, Gate, Outlet   connect
//	run and replace components   run_*.go      Runner, Extension     lifecycle, instrument
//	queue their data on disk     queue_*.go    Store, Journal        backlog, journal, record
//
// The receivers [OTLP] and [FluentForward] are implemented in otel/receivers/intake.
//
// # Connecting
//
// A component receives data through its [Gate], and sends data through its [Outlet]. The targets of
// an Outlet can change without a restart of the component.
//
// Invariant: a component receives no data before it has started, or once it is stopping. Early
// calls wait at the Gate.
//
// # Running
//
// A [Runner] runs one component, and replaces it when its [Blueprint] changes. A component that
// others send to keeps running until the new one has started. So does a receiver whose factory is
// servers.Overlapping; other receivers stop first. The Runner keeps the sockets open in between.
//
// # Queueing
//
// Where possible, components hold no data only in memory: a [Batch] fills in the [Store] of an
// exporter, and a [Journal] has a copy of the spans in a sampler.
//
// Invariant: data that a Store has accepted survives kill -9, until the receiver has accepted or
// rejected it.
package otel
