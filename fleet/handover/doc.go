// Package handover decides what happens to a thing that the nodes share when it
// moves from one to another: a target with its series, the baseline of a profile, a
// log with its cursor. A Custody is one node's part in the moves of one thing. It is
// told what happened and answers with a Step, what to do. It reads no clock, waits
// for nothing and sends nothing; the state that moves along means nothing to it.
//
// Who has a thing at an instant follows from the owner.View, so that a move is a slot
// that another node owns than the one before, and both know of it by themselves:
//
//	old owner:  Serving ── Lose ──► Leaving ── Finished ──► Left ── Lose, for the last time ──► Away
//	                                               │ Given, with the state
//	new owner:  Away ── Due ──► Waiting ───────────┴► Receive ──► Serving
//	                                └── Expire: time is up ───────────┘
//
// Where the former owner cannot be reached, Due leads to Serving at once. Who loses a
// thing while it is still Waiting hands on what comes: that is Passing. The new owner
// says how its first slot went: the thing may have ended as it moved, and only the old
// owner knows what there was.
//
// # How engines use it
//
// An engine keeps a Custody for each item, and the driver of internal/ownership performs the
// Steps that concern other nodes. Any message may be lost, late or duplicated.
//
//   - metrics/scrape scrapes in Waiting too, but holds the samples until Start. Its state is
//     empty: the message says that all older samples are delivered. A new owner that does not
//     list the target sends no response, so the old owner sends a Query at each slot until a
//     node has served one.
//   - profiles/scrape sends baselines at once. A baseline that another node may have used is
//     discarded, because its delta would be counted twice.
//   - logs/kube and fleet/once set AtLeastOnce, and send checkpoints to their heirs as Copied.
//
// Invariant: a state is given to one node at a time. Without AtLeastOnce nobody goes
// on from one that another node may have used.
// Invariant: nothing that was begun before the thing was given away changes what is
// remembered after that; a Term says so.
// Invariant: a Custody is used by one goroutine at a time.
package handover
