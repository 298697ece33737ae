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
// # Coverage
//
// Every few seconds, a node polls its peers for their briefs, which hold digests of their targets,
// View and configuration (brief.go). With six or more nodes, it reuses the last briefs while the
// checksums in its peers' pulses are unchanged (cache.go). If the digests of a component differ for
// half a scrape interval, the nodes exchange the keys, and the labels of the targets that some nodes
// lack (compare.go). Package coverage then finds the label that differs.
//
// With shared discovery, only the owner of a target and its successor list it. So each node makes
// that comparison with these partners, when its own list changes (pairs.go).
//
// # Beyond 16 nodes
//
// A node polls only the peers that it watches. The first serving node by name polls all peers, and the
// others take coverage and drift from its status.
// While the View keeps changing, only targets and configurations count as differences
// (scope.go).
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
//	briefExchange    builds this node's brief, and collects and caches the briefs of peers
//	checker          derives coverage and drift from briefs, with a targetComparer and a pairChecker
//	configDiffCache  fetches and keeps the differences between configurations
//	logReporter      lists log sources, and the logs that dead nodes leave unread
//	volumeMeter      measures and samples the data that this node sends
//	copyStore        keeps the history of the signals of nodes that crash or leave
//
// # Invariants
//
// Invariant: a silent node is reported, and delays no query beyond the deadline.
//
// Invariant: concurrent identical queries share one poll.
//
// Invariant: a fault is reported only after it was observed twice, half an interval apart.
package report
