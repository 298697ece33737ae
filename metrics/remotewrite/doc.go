// Package remotewrite sends samples to Prometheus remote write receivers and keeps them on disk until
// they are delivered.
//
// The queue stores requests in their wire format. Append encodes a batch directly into the write
// request that will be sent, which is compressed piece by piece. At most 250 ms after the first
// sample, all open requests are appended to the endpoint's queue in one write; from then on the
// samples survive a crash of the process. Senders read the queue in order and advance its cursor
// when the receiver has responded.
//
//	Resolve ─► table of series        once per series and generation of rules
//	Append  ─► block of a lane        per sample: copy its labels, append the value
//	commit  ─► queue.Queue              every 250 ms, CommitSoon or Flush
//	dispatch ─► lanes ─► HTTP         one request at a time per lane
//
// The batch's key selects the lane, so a series stays in one lane and its samples stay in order.
// The number of lanes adapts to the load. Each record stores the number of lanes it was written
// for, and when that number changes, delivery waits until all earlier records have arrived. A
// backlog that needs more senders than it has lanes is divided by series (split.go).
//
// The label __tenant_id__ selects the tenant of a series. Such samples have a block for each tenant,
// and share a second queue (tenants.go). A request has the samples of one tenant and one replica
// (replicas.go).
//
// classifyResponse maps each response to an outcome, which package deliver acts on.
//
// A fraction of the pieces is verified before it is written to the queue (wire.Audit), since a
// receiver cannot detect wrongly encoded samples.
//
// Samples are delivered at least once: after a crash, samples whose acknowledgement was not yet
// recorded on disk are sent again, with the same values and timestamps.
//
// Invariant: a batch is added to an endpoint's blocks completely or not at all.
//
// Invariant: committed samples are dropped only because of a rejection by the receiver,
// sample_age_limit or the queue's size limit, and are always counted.
//
// Invariant: appending a sample neither processes labels nor allocates.
//
// Limitations: requests are built when samples are appended, not when they are sent. Therefore
// only samples with a tenant wait for batch_send_deadline, other 2.0 requests are merged only in a
// backlog, and new external labels or rules do not apply to queued samples.
package remotewrite
