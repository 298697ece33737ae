// Package demo runs targets, a receiver and a cluster on one machine, and shows their state while
// nodes join, leave and are killed.
//
//	            ┌─ node1 ─┐
//	targets ◄───┼─ node2 ─┼───► receiver
//	   │        └─ node3 ─┘        │
//	   └──────► testbed ◄──────────┘   records scrapes and deliveries
//
// The targets and the receiver run in this process. Each node is a separate divvy run process with
// the same configuration, so that a kill is a real kill -9. The stage of a node comes from its log,
// and its load from its metrics. Slots and scrapes are counted independently of the nodes, at the
// targets and the receiver. So are log lines: see lineTracker.
//
// Invariant: a demo stops all its processes before it ends. On Linux they also exit if the demo is
// killed.
//
// Invariant: one goroutine performs all actions and updates the display. The output of the
// processes only adds to the journal, and one other goroutine writes the log files.
package demo
