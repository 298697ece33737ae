// Package balance sends telemetry to one of several members, so that what belongs together
// meets: the spans of a trace, or the data of a service.
//
//	data ─► split by routing key ─► owner.View: whose? ─► log of that member ─► exporter
//	                                      ▲                     │ the member has left
//	                                      └─────────────────────┘
//
// Each member has a log on disk and an exporter of its own, so one that is slow or away
// holds up nobody else. When a member leaves, what its log still has is asked for its owner
// again, so nothing is lost and nothing waits for somebody who never comes back.
//
// A span goes to the owner at the time of its start: nodes that learn of a change at
// different moments agree. A member that has left gets no spans, not even those that began before.
// A trace that spans a change is divided; in divvy's own cluster the tail samplers join its parts.
//
// Invariant: what was taken is in the log of a member until a member has it.
package balance
