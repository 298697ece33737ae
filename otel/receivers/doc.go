// Package receivers has divvy's receivers of OpenTelemetry data. They have the configurations, metrics
// and translations of the OpenTelemetry Collector's receivers.
//
// The receivers for OTLP, Fluent Forward, Zipkin, Jaeger, syslog and lines over TCP run on package
// servers. The Collector's own servers have no limit on connections, and allocate the sizes that a
// message announces. The receiver for Kafka uses the client of package logs/kafka.
//
// The receivers for files, hosts, the journal, a kubelet and the state of a cluster are the Collector's
// own. This package adds their health, and corrects the way in which they stop and save their position.
//
// The receivers for files, the journal and Kubernetes objects can read again. They keep [Positions],
// and retry a request until each output has accepted it.
//
// Invariant: a message is passed to a library's decoder only after its memory has been reserved.
//
// Invariant: a request of OTLP or Fluent Forward is acknowledged only after the call to the next
// component has returned.
package receivers
