// Package order decides in which order the nodes of a cluster deliver their backlogs to one
// receiver, and when a node sends through a peer.
//
// A series that moves during an outage has its older samples in the queue of one node and its
// newer ones in that of another. A strict receiver rejects the older ones if the newer ones
// arrive first. Two rules prevent that. Both use the head of a queue, which is the write time of
// its oldest undelivered record:
//
//   - A record behind a barrier waits until no other queue has a head before the barrier.
//     Barriers places them after each change of ownership.
//   - A record waits while it is more than a quarter of Policy.Window after another head,
//     because receivers also reject what is much older than their newest data.
//
// Nodes announce their heads only while they are behind, so the rules cost nothing with a healthy
// receiver. A Tracker holds one node's knowledge about one queue. It reads no clock and sends
// nothing: Update returns a Plan for the caller to carry out.
//
// Invariant: the queue with the oldest head waits for no other, so there is no deadlock.
// Invariant: a peer without progress is waited for only until the receiver has been reachable
// for Policy.PeerTimeout. That time starts anew at the peer's first restart. It is up to eight times
// as long while the peer waits for a third node, and 45 times while the receiver may be down: it
// fails the peer's data, treats the probes of both nodes alike, and has accepted no other data.
// Invariant: a peer that sends no messages is not waited for.
//
// The order is exact while the clocks of two nodes differ by less than half a second.
package order
