// Package roster decides which nodes are in the cluster at which time. It is the pure core of
// membership. Its inputs are events: a peer sent a message or fell silent, time passed, this node
// became ready or is stopping. Its outputs are actions for the caller to perform, and the resulting
// owner.View. It is deterministic, reads no clock and does no I/O, so a thousand histories can be
// simulated in a second.
//
// # Entries
//
// Each incarnation of a node, that is each run of its process, has an Entry:
//
//	announced ──► From ──serves──► Until ──► departed, kept a minute
//	    │                  │
//	    ├──────────────────┴──► down: found dead at DownAt
//	    └── fenced, or moved ─► former window; announced anew
//
// When entries are merged, the higher Seq wins, and at the same Seq the entry that is marked down.
// Only the node itself raises its Seq, so a node refutes a false death by announcing itself again.
// The merge is commutative, associative and idempotent: nodes that exchange their entries in any
// order converge. An incarnation that has ended leaves a tombstone for a day, so that a node which
// was suspended meanwhile cannot revive it.
//
// # Planned changes
//
// Planned changes have an effective time in the future, at which all nodes switch. A node that is
// ready announces From, and a node that is stopping announces Until. Both are Config.Lead ahead,
// 5 seconds by default, if other nodes participate. The change is sent to each peer until the peer
// acknowledges it. If a live peer has not done so shortly before the effective time, the change is
// postponed once by a lead. If all serving nodes are leaving, a joining node starts when the last
// of them stops.
//
// A node may hold tokens in addition to the ones derived from its name: see Loans. They are part of
// its entry, and their changes have effective times and are delivered like other changes. All loans
// are void while a node without support for them serves, such as an Alloy node. The start and the
// end of shared discovery are announced in the same way: see SetSharing.
//
// # Crashes
//
// A crash is not announced. A node keeps a lifeline, a stream of pulses, to each peer that it
// watches. In a cluster of up to 16 nodes, it watches every peer. In a larger one it watches the
// next 12 in the order of the names' hashes, and the next one by name. If all 12 fall silent, it
// also watches a third of the cluster for 10 seconds.
//
// A node becomes suspect when its lifeline is silent, when its lifeline breaks and redialling is
// refused, or when the gossip declares it dead. It is marked down once another peer, if there is
// one, cannot reach it either. A death without such a witness is unconfirmed. Nodes that know the
// peer as alive verify such a death before they accept it, because a node that is cut off finds all
// peers dead.
//
// Each key of the dead node has one new owner, which starts as soon as it learns of the death. It
// also serves the latest slot if that was missed: see cluster/schedule.
//
// If at least half of the nodes die in silence, without refusing a connection, this node may be cut
// off. Its View then has an owner.CutOff, during which it does not write what it cannot know.
//
// # Pauses and faults
//
// A node gives up work only to a peer that can do it. After a pause it therefore asks its peers, and
// continues unless they have found it dead: see Resume. If they have, or after a long freeze or a step of
// its clock, it is fenced: it withdraws at once, announces until when it served, and joins again. Its
// entry keeps that window, and an empty window for a postponed join. So every node can determine whether
// a past slot was served.
//
// A node that cannot do its work steps aside at an announced time, and stays a member: see
// StepAside. A node that no peer can connect to sends heartbeats in place of the lifelines.
//
// # Limits on load
//
// Nodes repair lost updates by exchanging all entries when their digests differ. Beyond 16 nodes, a
// node does so with at most one watched peer a second, or two while it joins or just after deaths,
// so that the exchanges cannot overload the cluster. A node that is starved of CPU time waits four times
// as long for a silent peer, and watches no additional ones.
//
// testkit/sim checks these rules in random histories with delays, losses, partitions and
// clock skew.
//
// Invariant: the owner of a past slot changes only for the keys of an incarnation that was found
// dead, or when partitions of the cluster merge.
//
// Invariant: a Roster is used by one goroutine at a time.
package roster
