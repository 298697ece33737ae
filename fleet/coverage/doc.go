// Package coverage checks whether each target of each component is scraped by exactly one node, and
// whether all nodes run the same configuration. A lasting difference between configurations is called
// drift.
//
// Every few seconds, a Monitor polls its peers for their briefs, which hold digests of their targets,
// View and configuration (brief.go). With six or more nodes, it reuses the last briefs while the
// checksums in its peers' pulses are unchanged (cache.go).
//
// # Comparison
//
// If the digests of a component differ for half a scrape interval, the nodes compare its targets in two
// steps (compare.go). First, they exchange only the keys and their owners. A key is consistent if all
// nodes have it and exactly one serves it. The other keys are called odd, and the second step compares
// their labels, the marks. Targets with the same address and path (a place) that differ only in some
// labels are one target, which the nodes have under different keys (judge.go).
//
//	briefs ─► owner tables ─► odd keys ─► marks ─► places with their faults
//
// With shared discovery, only the owner of a target and its successor list it. So each node makes
// that comparison with these partners, when its own list changes (pairs.go).
//
// # Beyond 16 nodes
//
// A node polls only the peers that it watches. The first serving node by name, the surveyor, polls all
// peers, and the others take coverage and drift from its status. While the View keeps changing, only
// targets and configurations count as differences (scope.go).
//
// # Invariants
//
// Invariant: a fault is reported only after it was observed twice, half an interval apart.
//
// Invariant: a node that runs other software or did not respond is assumed to serve the targets
// that it owns, so that only proven faults are reported.
package coverage
