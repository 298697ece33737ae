// Package otel is the path on which data passes between components of the OpenTelemetry Collector.
// It is independent of the configuration language. Package runner runs the components, and package
// store queues their data on disk:
//
//	receiver ─► Outlet ─► Gate ─► processor ─► Outlet ─► Gate ─► store.Store: write, then acknowledge
//	                                                               └► deliver ─► Gate ─► exporter
//
// A component receives data through its [Gate], and sends data through its [Outlet]. The [Input]
// behind a Gate and the targets of an Outlet can be replaced while data flows. Data passes in the
// goroutine of the sender, and a request stays encoded until a component needs its content: see
// [Forwarder].
//
// The Gate and the Outlet also count the items of a component, and show them for live debugging.
// Its [Role] explains the difference between the two counts.
//
// An [Origin] is the metadata of a sender that exporters need, such as its tenant. It passes in the
// context of a request, and a component that holds data restores it.
//
// Invariant: a component receives no data before it has started, or once it is stopping. Early
// calls wait at the Gate.
package otel
