// Package writer implements the delivery that metrics, logs, profiles and OTLP share: endpoints and
// their reload, queues, tenants, draining, status, and coordination between nodes. A signal
// supplies a Protocol, which encodes requests and interprets responses. Package deliver sends one
// queue, and package order decides which queue of the cluster goes first.
//
// # Failing data
//
// Rejected data is dropped. Data that fails without a rejection stays on disk, and leaves its queue if
// the failure is its own (policy.go):
//
//	main or guest queue ─► a queue of its own: a tenant, or some series; in order ─► quarantine; unordered
//
// A tenant moves at once if it is denied or rate-limited. It moves after two seconds if it fails
// while others are accepted or wait for it, and after three if it gets no response or falls behind.
// It returns when its queue is empty.
//
// # Queues
//
// All queues of an Endpoint share one disk budget:
//
//	KEY/                          the main queue
//	KEY.held                      copies of records that will be appended later
//	KEY.tenants/of T.tenant       marks the side queue T: a tenant, "*series* HASH", or "*retry*"
//	KEY.tenants/KEY, tenant T/    that queue; "*retry*" is the quarantine
//	KEY.guests/ID NODE.guest      marks a guest queue: a backlog that NODE has handed over
//	KEY-from-ID/                  that queue
//	tenants.v1/                   a second set of these, for samples with a tenant
//
// KEY is the endpoint's name, or else a hash of its URL. An endpoint that gets a name renames its files.
//
// At shutdown an Endpoint drains its queues and hands the rest to a peer. It does the same
// continuously while only its peers reach the receiver. Package account decides which peers qualify.
//
// A queueSet coordinates these parts, each of which owns its state:
//
//   - A queueRunner is one queue with its delivery, and a coordinator applies the plans of package
//     order to it.
//   - sideQueues creates and removes the queues other than the main one.
//   - A queueSender applies the policies to the responses of one queue, and moves its failing data.
//   - A stamper sets the write times and barriers of new records.
//   - A route tracks the contact with the receiver, and the peers to relay through.
//   - A handover sends records to the inbox of a peer, which assembles them for a guest queue.
//
// A Set holds the endpoints of one component. The writers of the signals export its Engine methods.
//
// Invariant: a record leaves a queue only when the receiver has accepted or rejected it, when
// another queue has it on disk, or when the budget is exceeded. A peer must have synced it.
//
// Invariant: while the queue of a tenant or a series has records, no record of theirs bypasses it.
//
// Limitations: the queues of series are not ordered across nodes. A handover whose response is lost may
// deliver up to one batch twice.
package writer
