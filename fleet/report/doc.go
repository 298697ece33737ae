// Package report lets any node report on the whole fleet. Each node describes itself. The node that
// receives a query polls its peers, waits for them up to a deadline, merges their responses, and
// lists the peers that did not respond, which are called silent.
//
//	Config's functions ─► this node ─┐
//	                                 ├─► merge ─► Fleet, Page, Detail, Event …
//	Config.Ask ─► each peer's Answer ┘
//
// Each node reports the targets that it scrapes according to its own View, so disagreements about
// ownership are visible.
//
// Three results are derived from the responses: coverage, whether each target of each component is
// scraped by exactly one node (package coverage); drift, whether all nodes run the same
// configuration; and the verdict, a list of all problems as sentences. Run updates the first two in
// the background, and records a timeline of cluster events. The protocol is in wire.go.
//
// Invariant: a silent node is reported, and delays no query beyond the deadline.
//
// Invariant: concurrent identical queries share one poll.
//
// Invariant: a fault is reported only after it was observed twice, half an interval apart.
package report
