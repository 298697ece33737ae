// Package order decides in which order the nodes of a cluster deliver their backlogs to one
// receiver, and when a node sends through a peer.
//
// A series that moves during an outage has its older samples in one node's queue and its newer
// samples in another's. A strict receiver rejects the older samples if the newer ones arrive first.
// Two rules prevent that. Both use the head of a queue, which is the write time of its oldest
// undelivered record:
//
//   - A record behind a barrier waits until no other queue has a head before the barrier.
//     Barriers places them after each change of ownership. They do not wait for an unmoved backlog,
//     which has only records of sources that its node has kept.
//   - A record waits while it is more than a quarter of Policy.Window after another head,
//     because receivers also reject data that is much older than their newest.
//
// Nodes announce their heads only while they are behind, so the rules add no overhead with a
// healthy receiver. A Tracker holds one node's state for one queue. It reads no clock and does no
// I/O: Update returns a Plan for the caller to carry out.
//
// Announcements are limited in large clusters: a queue without order informs only a few peers, and
// one with order only its deputies (deputy.go). An overloaded cluster announces heads later
// unless the receiver fails.
//
// Invariant: the queue with the oldest head waits for no other, so there is no deadlock.
//
// # The rule for waiting
//
// A node waits for a peer's older data as long as the peer is active: the receiver accepts its
// requests or has told it to wait, or it waits for a third node. Otherwise the node waits until it
// has reached the receiver for Policy.PeerTimeout in total, and then bypasses the peer. For a peer
// that has fallen silent without a clean stop, it waits no longer than that peer's backlog was old.
// A peer's first restart counts as activity. If a peer is paused repeatedly while this node and the
// receiver are fast, it is active only while it delivers at least half as fast as it has collected.
// Its timeout is a quarter of the age of its backlog.
//
// The bypass of a living peer is a trial, because some receivers accept the empty probes during an
// outage. The wait begins again if the node's own data fails, and when the peer is active again.
//
// A node whose requests fail or are slow, unlike those of a waiting peer, hands its backlog to that peer.
//
// A waiting node sends an empty request every four seconds to learn whether the receiver is
// reachable. Barriers make the nodes send in step, so a restart adds 40 rounds of one request each
// to a catch-up.
//
// The order is exact while the clocks of two nodes differ by less than half a second.
//
// # Changing the rules
//
// The rules interact, and a wrong bypass loses data. So a new rule must replace an old one.
package order
