// Package loadbalance distributes telemetry among members, so that related data reaches the same
// member: the spans of a trace, or the data of a service.
//
//	data ─► split by routing key ─► look up the owner ──► queue of that member ─► exporter
//	                                      ▲                     │ the member has left
//	                                      └─────────────────────┘
//
// Each member has its own queue on disk and its own exporter, so a slow or unreachable member does
// not block the others. When a member leaves, the data in its queue is routed again, so that it is
// neither lost nor stuck.
//
// A span goes to the owner at its start time, so nodes agree even if they receive a change at
// different moments. A member that has left gets no spans, even if they started earlier. A trace
// that spans a change is split; in divvy's own cluster the tail samplers join its parts.
//
// A [Finder] discovers members outside divvy's own cluster: by DNS, in Kubernetes or in AWS Cloud Map.
//
// Invariant: accepted data stays in a queue until a member has received it.
package loadbalance
