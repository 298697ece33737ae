// Package report lets any node report on the whole fleet. Each node describes itself. The node that
// receives a query polls its peers over the cluster port, waits for them for up to two seconds,
// merges their responses, and lists the peers that did not respond, which are called silent.
//
//	Config's functions ─► this node ─┐
//	                                 ├─► merge ─► Fleet, Page, Detail, Event …
//	Config.Ask ─► each peer's Answer ┘
//
// Three results are derived from the responses: coverage, whether each target of each component is
// scraped by exactly one node (package coverage); drift, whether all nodes run the same
// configuration; and the verdict, a list of all problems as sentences. Run updates the first two in
// the background, and records a timeline of cluster events. Package poll has the protocol.
//
// # History of the signals
//
// A node saves its part of the overview's chart every minute and when it stops, and one peer keeps a
// copy (signals_history.go, signals_copies.go). A part is missing shortly before a crash, or if both
// copies are gone. Each point has the share of missing nodes, so that the page can estimate their
// rates from those of the others.
//
// # Parts
//
// A Reporter passes queries and the requests of peers to parts that own their state. They read the
// same Config, and none of them calls the Reporter's methods.
//
//	logReporter      lists log sources, and the logs that dead nodes leave unread
//	volumeMeter      measures and samples the data that this node sends
//	copyStore        keeps the history of the signals of nodes that crash or leave
//
// # Invariants
//
// Invariant: a silent node is reported, and delays no query beyond the deadline.
//
// Invariant: concurrent identical queries share one poll.
package report
