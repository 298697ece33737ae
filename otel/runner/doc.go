// Package runner creates, starts, replaces and stops components of the OpenTelemetry Collector.
//
// A [Runner] runs one component. A component cannot be reconfigured, so the Runner replaces it when
// its [Blueprint] changes. A component that others send to keeps running until the new one has
// started. So does a receiver of an otel.OverlappingFactory; other receivers stop first. The Runner
// keeps the sockets open in between.
//
// A receiver with a [Schedule] is also replaced when its collection is overdue.
//
// A component that holds or merges data has an instance for each tenant, that is, for each
// otel.Origin of its data. The data that an instance sends has the Origin of its tenant.
//
// Besides the Collector's factories, a Runner accepts a [PosterFactory] and an [OnDemandFactory]. An
// [Extension] runs on its own, and the components that refer to it wait for its start. [Check] finds
// the errors of a configuration that appear only when its component is created.
package runner
