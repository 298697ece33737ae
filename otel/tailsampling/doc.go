// Package tailsampling keeps traces whole while their sampler is replaced or their owner changes.
//
// The Collector's processor makes all decisions. A Sampler supplies its storage and its decision
// caches, so the undecided spans and the recent decisions are in a table that outlives it. Each
// tenant has its own Sampler and processor: see Tenants.
//
//	spans ─► processor ─► sampled spans
//	          │     ▲
//	          ▼     │ restart: the processor waits for decision_wait again
//	           table ─────► the Sampler on the trace's owner
//
// After a reload the undecided traces restart in the new processor. If the spans come from the
// cluster's load balancer, a trace belongs to its current owner in the View, and any other node
// transfers its spans and its decision there. That one rule covers joins, leaves, loans and late
// spans. The owner accepts a transfer only if its own View agrees, so spans do not travel in circles.
// A trace that cannot be transferred is decided where it is.
//
// An undecided trace cannot be removed from the processor. When spans have left the table, their
// trace is stale: the processor gets an empty placeholder at the deadline, and its decision is
// discarded.
//
// A trace that num_traces evicts before its deadline is decided early, by an overflow.
//
// Invariant: a span is in the table, in the overflow, in a request to a peer, or decided. FindOldest
// covers the first three, so that the caller can keep their copy on disk.
//
// Invariant: a span is duplicated only if the response to a transfer is lost, or after a crash.
//
// Limitations: the processor's metrics count a transferred trace on both nodes. A trace with a span
// that does not fit into a message is not transferred.
package tailsampling
