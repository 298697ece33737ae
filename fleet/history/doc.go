// Package history keeps the past of a fleet: its events, its problems, the periods that it has observed,
// and the usual volume of each job. Every node has the whole Record, so it survives the loss of any disk.
//
//	all nodes ── events, job counts ──► the first node by name ── Record ──► each other node ──► its disk
//
// A node that finds no earlier node to copy from does the polling itself. Records are merged, so two such
// nodes do no harm. A polling node also fetches the Record of each process that is new to it.
//
// Invariant: merging the same entries twice changes nothing.
//
// Invariant: a period is listed as unobserved unless a node has recorded it, and its entries are still kept.
//
// Invariant: a job changes only in a sample to which every node has contributed.
package history
