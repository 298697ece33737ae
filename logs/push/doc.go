// Package push sends lines to receivers that implement Loki's push API, and queues them on disk
// until they are delivered.
//
// The queue stores the wire format. Append encodes lines directly into compressed requests and
// writes them to the queue of every endpoint; once it returns, the lines survive a crash. Senders
// read the queue, merge pending records into one request without decoding them, and advance the
// queue's cursor after the response.
//
//	Append ─► streams ─► encoder ─► queue.Queue ─► lanes ─► merge ─► HTTP
//
// The encoded labels, tenant and lane of a stream are computed once (streams.go). A record holds
// lines of one tenant and one lane (record.go). A stream stays in its lane, which has one request
// in flight at a time, so its lines arrive in order. This matters after an outage, because Loki
// rejects lines that are an hour older than the newest line of their stream.
//
// The response determines the next step (classify.go). If there is none, or it reports a routing or
// authentication problem, lines stay queued indefinitely. If it rejects individual lines, these are
// dropped and the rest count as stored.
//
// Package writer owns the queues, failing tenants and streams, and the order among the nodes of a cluster.
//
// Delivery is at least once: requests in flight when the process is killed are sent again. Their
// timestamps are identical to the nanosecond, so Loki stores the lines once.
//
// A record lists the origin, position and branch of its lines (refs.go). A reader may resume before
// lines that it has already appended, after a kill or because a stage held a line. Each queue then
// skips the lines that it already has (dedup.go).
//
// Sources that can read again pause before a queue reaches its size limit: see telemetry.Demand.
//
// Invariant: a line that Append accepted is dropped only because of the receiver's response or the
// queue's size limit, and is always counted.
//
// Invariant: lines of a Stream arrive in the order in which they were appended, except around a
// line that makes the receiver fail.
//
// Invariant: each queue holds at most maxFlight bytes of its backlog, or a single record, in
// memory.
//
// Limitations: external labels are fixed when a line is appended. Lines are sent unchanged,
// regardless of their encoding.
package push
