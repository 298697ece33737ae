// Package otelreceiver has the receivers for Zipkin, Jaeger, syslog and lines over TCP. They have
// the configurations, metrics and translations of the OpenTelemetry Collector's receivers, and run on
// package otelserver. The collector's own servers have no limit on connections, and allocate the
// sizes that a message announces.
//
// Invariant: a message is passed to a library's decoder only after its memory has been reserved.
package otelreceiver
