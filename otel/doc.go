// Package otel runs components of the OpenTelemetry Collector: it connects them,
// replaces them while data come, and keeps on disk what their exporters are to send.
//
//	receiver ─► Outlet ─► Door ─► processor ─► Outlet ─► Door ─► exporter
//	                                                      │
//	                            Store: on disk ◄──────────┘ answer "taken"
//	                                 └► deliver ─► Door ─► exporter
//
// A Runner has one component. Its configuration is a Blueprint, which may be replaced:
// a component that others send to goes on until the new one has started. So does a receiver
// whose factory is otelserver.Overlapping; other receivers stop first. The Runner keeps the
// sockets open in between. Where data go may change without any of that: an Outlet is told
// of its new targets.
//
// No component holds data that are not on disk, where that can be helped: batches wait in the
// Store (see Batch), and a Journal has a copy of what a sampler holds.
//
// Invariant: what a Store has taken survives kill -9, until the receiver has it or has
// refused it.
// Invariant: nobody sends to a component that has not started, or that is told to stop.
// Who comes too early waits at the Door.
//
// The package knows nothing of the configuration language.
package otel
