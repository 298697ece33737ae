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
// # How an engine uses it
//
// It keeps a Custody for each thing, under its own mutex, with a schedule.Clock that
// says when slots are Due and Lost. It does what each Step says; Deed lists them. It
// sends a Word for Send, Spread and Disown, and for Answer, through a post.Outbox, and
// takes in what comes from others: Given by Receive, Copied by Copy, the rest by
// Answered. Any word may be lost, come late, or come twice.
//
//   - metrics/scrape scrapes in Waiting too, but keeps the samples back until Start.
//     Its state is empty: the word says that everything older is delivered. A new owner
//     that does not list the target sends no answer, so the old owner sends a Query
//     at each slot until a node has served one.
//   - profiles/scrape gives baselines away at once. They are worth nothing after others
//     have gone on from them: those have counted what they would count.
//   - A reader of logs sets AtLeastOnce. It opens a log at Serve or Start, with the
//     cursor that Take returns. At Finish it stops reading, writes what it has to disk,
//     does Put with the last cursor, and calls Finished.
//
// For the heirs of a killed node, a reader of logs also sends the cursor up to which
// receivers have acknowledged, as Copied, to the node that would own the log without
// this one: soon after it has opened the log, and again every few seconds if the cursor
// or that node has changed. A cursor that it has stored itself is a Copy as well.
// internal/sim/logs.go does all this in virtual time, and its tests prove that planned
// moves lose and double no line.
//
// A word can come for a slot that is another node's by then, since the thing has moved
// again. Who gets it waits until that slot has come; if it was not Due there, Lose with
// its owner hands on what came.
//
// Invariant: a state is given to one node at a time. Without AtLeastOnce nobody goes
// on from one that another node may have used.
// Invariant: nothing that was begun before the thing was given away changes what is
// remembered after that; a Term says so.
// Invariant: a Custody is used by one goroutine at a time.
package handover
