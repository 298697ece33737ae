// Package writer implements the delivery that metrics, logs, profiles and OTLP share: endpoints and
// their reload, queues, tenants, draining, status, and coordination between nodes. A signal
// supplies a Protocol, which encodes requests and interprets responses. Package deliver sends one
// queue, and package order decides which queue of the cluster goes first.
//
// An Endpoint has a main queue and, when needed, side queues, all under one disk budget:
//
//	KEY/                                  the main queue
//	KEY.held                              copies of records that will be appended later
//	KEY.tenants/of T.tenant               marks the queue of the rejected tenant T
//	KEY.tenants/KEY, tenant T/            that queue; T is "*retry*" for the retry queue
//	KEY.guests/ID NODE.guest              marks a guest queue: a backlog that NODE has handed over
//	KEY-from-ID/                          that queue; older versions report it as orphaned
//	tenants.v1/                           the same for the companion, which has samples with a tenant
//
// At shutdown an Endpoint drains its queues and hands the rest to a peer. It does the same
// continuously while only its peers reach the receiver.
//
// An Endpoint coordinates these parts, each of which owns its state:
//
//   - A queueRunner is one queue with its delivery, and a coordinator applies the plans of package
//     order to it.
//   - sideQueues creates, recovers and removes the queues other than the main one.
//   - A tenantRouter moves the records of rejected tenants to side queues, and rotates the retry
//     queue.
//   - A stamper sets the write times and barriers of new records.
//   - A route tracks the contact with the receiver, and the peers to relay through.
//   - A handover sends records to the inbox of a peer, which assembles them for a guest queue.
//
// A Set holds the endpoints of one component. The writers of the signals export its Engine methods.
//
// Invariant: a record leaves a queue only when the receiver has accepted or rejected it, when
// another queue has it on disk, or when the budget is exceeded. A peer must have synced it.
//
// Invariant: while a tenant's queue has records, no record of that tenant bypasses it.
//
// Limitations: records in the retry queue are unordered. A handover whose response is lost may
// deliver up to one batch twice.
package writer
