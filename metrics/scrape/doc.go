// Package scrape fetches the expositions of targets at their slots and turns
// each into one batch for a sink.
//
//	schedule.Clock ─► serve ─► package fetch ─► package scrapecache ─► Sink.Append ─► CommitSoon
//	  (slots)          │      (plain HTTP: one   (one Walk per processor)        (the tick is done)
//	                   │       goroutine for all)
//	                   └─► net/http (the rest: a goroutine per scrape in flight)
//
// A Pool coordinates four parts, which share its mutex:
//
//   - The inventory lists all discovered targets, whichever node scrapes them, with their summary
//     and their faults.
//   - The activeTargets have the state of the targets that this node scrapes or has scraped recently.
//   - The scraper fetches the pages and appends their samples.
//   - The handovers move targets between nodes, hold samples and request staleness markers. Their
//     moveTracker follows the moves that no other node has confirmed.
//
// The last two run their work in the pool's taskGroup, which orders the tasks of each target. The
// pools of a component share a Commons.
//
// The semantics follow Prometheus' scrape loop, except for the differences that package scrapecache
// documents and these:
//
//   - A scrape belongs to a slot, an instant that depends on the target alone
//     (package owner). Samples carry the slot's time, or the actual time if the
//     scrape began later than 2 ms or 1 % of the interval after it.
//   - A target that another node takes over gets no marker (handover.go). Its
//     scrape cache is kept for two intervals, in case it comes back or its
//     new owner reports that it ended meanwhile. Until another node confirms a scrape,
//     the old owner keeps the series and marks them if the target is removed
//     (confirm.go).
//   - The first samples of a target that comes from another node are held
//     until they cannot overtake that node's, five seconds at most (hold.go).
//   - A node that may be cut off writes nothing for a target that does not respond (cutoff.go).
//   - When a target is removed and another with the same labels continues its
//     series, these are not marked stale.
//   - If the pool stops or a target moves, and no component continues its series, they are marked stale
//     at once (ending.go).
//
// Invariant: if targets are shared, a scrape that ends more than a second after its timeout is
// discarded if it has timed out or another node may have served the slot: this process was suspended.
//
// Invariant: a target has at most one scrape in flight, and delays another target only by occupying
// a processor, or while a small body is parsed.
//
// Invariant: when Run returns, all goroutines of the pool have exited.
package scrape
