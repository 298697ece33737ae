// Package handover is the state machine for an item that moves between nodes: a target with its
// series, the baseline of a profile, or a log with its cursor. A Custody is one node's side of the
// handovers of one item. Its methods take events and return a Step for the caller to perform. It
// does not read a clock, block or send messages, and it treats the item's state as opaque.
//
// The owner.View determines the owner of an item at each instant. A move is a slot with a different
// owner from the previous slot, so both nodes detect it independently:
//
//	old owner:  Serving ── Lose ──► Leaving ── Finished ──► Left ── Lose, for the last time ──► Away
//	                                               │ Given, with the state
//	new owner:  Away ── Due ──► Waiting ───────────┴► Receive ──► Serving
//	                                └── Expire: timeout ──────────────┘
//
// If the previous owner is unreachable, Due leads directly to Serving. A node that loses an item
// while Waiting enters Passing and forwards the state when it arrives. The new owner reports the
// result of its first slot, because the item may have ended during the move, and only the previous
// owner has its earlier series.
//
// # How engines use it
//
// An engine keeps a Custody for each item, and the driver of cluster/ownership performs the
// Steps that concern other nodes. Any message may be lost, late or duplicated.
//
//   - metrics/scrape scrapes in Waiting too, but holds the samples until Start. Its state is
//     empty: the message means that all older samples are delivered. A new owner that does not
//     list the target sends no response, so the old owner sends a Query at each slot until a
//     node has served one.
//   - profiles/scrape sends baselines at once. A baseline that another node may have used is
//     discarded, because its delta would be counted twice.
//   - logs/kubepods and cluster/singleton set AtLeastOnce, and send checkpoints to their successors as Copied.
//
// Invariant: a state is handed to one node at a time. Without AtLeastOnce, no node resumes from a
// state that another node may have used.
// Invariant: work that started before a handover cannot change the state after it; Term enforces
// this.
// Invariant: a Custody is used by one goroutine at a time.
package handover
