// Package deliver sends the records of an on-disk queue to a receiver. It is the common delivery
// engine of metrics, profiles, logs and OTLP.
//
//	records ─► queue.Queue ─► lanes ─► Signal.Post ─► accepted, or its valid part is stored: acknowledge
//	                                                failed: back off and retry, or move to another queue
//	                                                rejected whole: search for the valid part
//	                                                too old: find the limit, discard older records
//	                                                too large: send less, remember the limit
//
// These rules apply, in order of priority:
//
//  1. A failure belongs to the endpoint, a tenant or an item. While the receiver accepts other data and
//     has room for it, the failure delays that data by at most ten seconds, and loses none of it.
//  2. Data that the receiver has not rejected arrives.
//  3. Rejected data is dropped and counted. Rescuing it is never worth a delay of other data.
//
// The life cycle of an endpoint is New ─► Open ─► Run … Drain ─► Close. Barriers hold records back for
// other queues (gate.go), and Export moves them to another node.
//
// # Structure
//
// An Endpoint coordinates these parts, none of which calls the Endpoint:
//
//	backlog           the queue, and the records that were read from it and are not acknowledged
//	senderControl     replaces the dispatcher for a suspension, an interrupt, a catch-up or a skip
//	  dispatcher      passes records to lanes, or to the parts of a window; skips expired records
//	  laneSchedule    has the lanes of each tenant, and starts them when they are due
//	batchSender       settles one batch
//	  delivery        retries it, and looks for evidence that its items are the cause of a failure
//	  search          finds those items, within a time limit and a budget
//	  suspectSet      keeps rejected series out of the requests of the others
//	receiverClient    makes all requests; has the settings, the gate, the size limit and the backoff
//	batchCodec        converts between records and pieces
//	health            the current errors of the receiver and the queue
//
// The package has one queue. A [Router] decides whether failing data moves to another.
//
// The lanes of a backlog were chosen when it was written. If they are too few for the receiver's
// latency, the Endpoint regroups the backlog by series and sends it with up to Settings.MaxSenders
// requests at a time (catchup.go). After a rate limit it sends one request at a time, and after
// timeouts as many as its Limiter allows.
//
// # Invariants
//
// Delivery is at least once: requests that were in flight when the process was killed are sent
// again.
//
// A conflict in a request that may have been sent before is a possible duplicate. Every other rejection
// is a loss.
//
// Invariant: the pieces of a series are sent in order, one request at a time. The exceptions are single
// probes, and the search of a series with Config.Isolate.
//
// Invariant: a piece is dropped only if the receiver has rejected a request with it, or a piece of about
// its age as too old, of its target if that matters; by Settings.MaxAge; or by the size limit of the queue.
//
// Invariant: a receiver that accepts no data gets one request of each lane after each backoff, and a
// few probes.
//
// Limitations: a receiver that rejects whole requests reveals one invalid series with each. Valid series
// that are interleaved with dozens of invalid ones may be late, and with thousands some are given up.
package deliver
