// Package poll sends the requests by which nodes report on each other, and caches their results. The
// node that receives a query polls its peers over the cluster port, waits for them for up to two
// seconds, and lists the peers that did not respond, which are called silent.
//
//	All, Peers ─┬─► Config.Ask ─► each peer ─┬─► Result
//	            └─► this node's own response ┘
//
// Request has the protocol. In a cluster of more than 16 nodes, periodic polls go only to the peers
// that a node watches.
//
// Invariant: a silent node is reported, and delays no query beyond the deadline.
//
// Invariant: concurrent callers of a Cached share one computation, so identical queries share one poll.
package poll
