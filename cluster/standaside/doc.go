// Package standaside decides when a faulty node leaves its shared work to its healthy peers.
//
// It detects the faults that leave a node running, by comparing the node with its peers: their
// target lists (lists.go), their connections to the same targets (reach.go), and their
// interruptions. The node then stops serving at an announced time and later joins again, so
// ownership needs no additional mechanism.
//
//	every second:  Detector.Plan ─► Check ─► this node's and the peers' Reports ─► Detector.Record
//	               Detector.Decide ─► member.Node.StepAside, member.Node.Return
//
// Discovery is stale if most nodes with the same configuration agree on a newer or longer list,
// while this node's refresh has failed or is overdue. An empty list is no evidence. Targets are
// unreachable if, three times in a row, the node connects to none of eight targets and one of two
// peers connects to four. Alloy nodes provide no evidence. Faults are not stored, so a restarted
// node serves until it detects its fault again.
//
// The Detector is pure, and a Monitor runs it. The roster announces the effective times and limits
// the number of nodes that stand aside.
//
// Invariant: faults are found only by comparison with peers, so a problem that all nodes share is
// not a fault.
//
// Invariant: a healthy node sends one request every five seconds, regardless of the cluster size.
//
// Invariant: a node connects only to targets that it lists itself.
package standaside
