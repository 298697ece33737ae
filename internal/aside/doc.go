// Package aside decides when a node gives up its shared work because its peers do it better.
//
//	every second:  Detector.Plan ─► Check ─► this node's and the peers' Reports ─► Detector.Record
//	               Detector.Decide ─► member.Node.StepAside, member.Node.Return
//
// The Detector is pure, and a Monitor runs it. The roster announces the dates and limits the
// number of nodes that stand aside.
//
// Invariant: a fault is found only by comparison with peers, so a fault that all nodes share is none.
// Invariant: a healthy node sends one request in five seconds, whatever the size of the cluster.
// Invariant: a node connects only to targets that it lists itself.
package aside
