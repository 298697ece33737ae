// Package receivers has the receivers for Zipkin, Jaeger, syslog and lines over TCP. They have
// the configurations, metrics and translations of the OpenTelemetry Collector's receivers, and run on
// package servers. The collector's own servers have no limit on connections, and allocate the
// sizes that a message announces.
//
// The receivers for hosts, the journal and Kubernetes are the Collector's own. This package adds
// their health, and corrects the way in which they stop and save their position.
//
// Invariant: a message is passed to a library's decoder only after its memory has been reserved.
package receivers
