// Package deliver sends the records of an on-disk queue to a receiver. It is the common delivery
// engine of metrics, profiles, logs and OTLP.
//
//	records ─► queue.Log ─► dispatch ─► lanes ─► Signal.Post ─► outcome
//	                                                 accepted   acknowledge
//	                                                 failed     back off, retry
//	                                                 rejected   search: send it in parts
//	                                                 too large  send less, remember the limit
//
// Guarantee: an item arrives if the receiver would accept it alone and in order, regardless of
// other rejections, lost responses, retries and restarts. Rejected items are dropped and counted by
// reason, and their series is logged once.
//
// A request is a list of records that were sealed on disk. The Signal posts them and interprets the
// response; the Endpoint backs off, retries, splits and acknowledges. After a rejection, a search
// finds the offending pieces. Series that are rejected repeatedly, or that make the receiver fail,
// are diverted to a side queue and retried periodically, while the other series continue.
//
// The lanes of a backlog were chosen when it was written. If they are too few for the receiver's
// latency, the Endpoint regroups the backlog by series and sends it with up to Settings.MaxSenders
// requests at a time (catchup.go). After a rate limit it sends one request at a time.
//
// Barriers hold records back for other queues (gate.go), and Export moves them to another node.
//
// The life cycle of an endpoint is New ─► Open ─► Run … Drain ─► Close. Only dispatch, the senders
// and the side queue have their own goroutines; all other code runs in the goroutine of its caller.
//
// # Structure
//
// An Endpoint coordinates these parts, none of which calls the Endpoint:
//
//	backlog           the queue, and the records that were read from it and are not acknowledged
//	senderControl     replaces the dispatcher for a suspension, an interrupt or a catch-up
//	  dispatcher      passes records to lanes, or to the parts of a window
//	  tenantSchedule  starts the lanes of tenants when they are due, in a senderPool
//	batchSender       retries, halves or divides one batch until it is settled
//	searcher          runs searches within a budget
//	  conflictFinder  finds the groups of series with a second writer, for a conflictSet
//	sideQueue         stores and retries diverted series; a seriesTracker has their states
//	rejectionHandler  drops, records and logs the pieces that a search has found
//	receiverClient    makes all requests; has the settings, the gate, the size limit and the backoff
//	batchCodec        converts between records and pieces
//	health            the current errors of the receiver and the queue
//
// # The state of a series
//
// Each series has one state. Those from queued on are diverted to the side queue.
//
//	healthy    no recent rejection
//	warned     one piece was rejected; it is still sent by its lane
//	queued     no fault is known; its pieces are sent in the next round
//	unsure     the receiver may have some of its pieces; they are sent one at a time
//	rejected   it is retried with a backoff of up to a minute, within a budget of requests
//	contested  it has a second writer; a sweep every 30 s sends or drops its pieces
//
// The result of each request is an event (see seriesEvent). A dash keeps the state.
//
//	           rejection  repeat  conflict   deferral  doubt   accept  empty
//	healthy    warned     warned  warned     queued    unsure  -       -
//	warned     rejected   unsure  contested  queued    unsure  -       -
//	queued     rejected   unsure  contested  -         unsure  -       healthy
//	unsure     rejected   -       contested  -         -       queued  -
//	rejected   -          unsure  contested  -         unsure  queued  -
//	contested  rejected   -       -          -         -       queued  -
//
// A whole target with a second writer, as after a network split, is not diverted. Its samples are
// sent at once and dropped if they are rejected, so it recovers with its next scrape
// (conflicts_send.go).
//
// # Invariants
//
// Delivery is at least once: requests that were in flight when the process was killed are sent
// again.
//
// Invariant: the pieces of a series are sent in order, one request at a time.
//
// Invariant: a piece is dropped only if the receiver rejected it, alone or with the rest of its
// series after maxLoneRejections single rejections; together with its group, while that has a
// second writer; by Settings.MaxAge; or by the size limit of a queue.
//
// Invariant: a receiver that accepts no data gets one request after each backoff.
//
// Limitations: series that were sent together and are out of order up to some timestamp are assumed
// to share that timestamp (see search). A series with a second writer may lose samples around the
// time when that writer stops. Other diverted series wait for up to a minute after the receiver
// would accept them again.
package deliver
