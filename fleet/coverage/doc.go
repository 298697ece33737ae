// Package coverage checks whether each target of a component is scraped by exactly one node, given
// the target lists of the nodes. It does no I/O: the caller fetches the lists.
//
// The check has two steps. First, only the keys and their owners (OwnerTables) are compared. A key is
// consistent if all nodes have it and exactly one serves it. The other keys are called odd, and the
// second step compares their labels (Marks). Targets with the same address and path (a Place) that
// differ only in some labels are one target, which the nodes have under different keys.
//
//	OwnerTables ─► Compare: odd keys ─► Marks ─► Judge: Places with their faults
//
// Invariant: a node that runs other software or did not respond is assumed to serve the targets
// that it owns, so that only proven faults are reported.
package coverage
