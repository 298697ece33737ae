// Package push sends lines to receivers that speak the push API of Loki, and keeps
// them on disk until the receiver has them.
//
// The log is the wire. Append encodes lines straight into the requests that will carry
// them, compressed, and writes those to the log of every endpoint; when it returns the
// lines survive the process. Senders read the log, join what waits into one request
// without decoding it, and move the log's cursor when the receiver has answered.
//
//	Append ─► streams ─► encoder ─► queue.Log ─► lanes ─► merge ─► HTTP
//
// What a stream needs is worked out once: the text of its labels, its tenant, its lane
// (streams.go). A record has lines of one tenant and one lane (record.go), and a stream
// stays in its lane, which has one request on its way at a time: so its lines arrive in
// order, and the rule of Loki that refuses lines an hour behind the newest one does not
// strike after an outage.
//
// What the receiver answers decides what happens (answers.go). Where nobody answers, or
// the answer speaks of the way or of who is sending, lines wait on disk for as long as
// it takes. Where it names lines, those are lost and the others stored.
//
// Package writer owns the queues, rejected tenants, and the order among the nodes of a cluster.
//
// Lines are delivered at least once: what was on its way when the process was killed is
// sent again. It is the same then to the nanosecond, so that Loki stores it once.
//
// A record also says which lines of which origin it has (notes.go). So a reader that begins
// again before what it had appended, after a kill or because a stage held a line back, may
// append the same lines: a log leaves out those that it has (past.go).
//
// Invariant: what Append took is dropped only by the receiver's answer or by the cap of
// the log, and always counted.
// Invariant: lines of a Stream arrive in the order in which they were appended.
// Invariant: of what waits for a receiver, no more than maxFlight bytes, or a single
// record, is in memory for each log.
//
// Limitations: external labels are those of the time when a line was appended. Lines are
// sent as they are, whatever their encoding. A stream that makes the receiver fail may hold up
// the others of its lane for many minutes, until it is set apart.
package push
