// Package targets reports the targets of the fleet, with their owners and their health.
//
// A Local caches this node's targets, and derives digests, load, jobs and outages from them. A Finder
// builds pages of the targets of all nodes:
//
//	each node's part of the page ─► do all nodes agree? ─┬─ yes ─► merge the parts ──────────┬─► Page
//	                                                     └─ no ──► table of all their targets ┘
//
// # Outages
//
// Nodes exchange their failing targets, so that the next owner can report how long one has been down
// (outages.go), and announce at once when an outage ends (recoveries.go). Beyond 16 nodes, the lists
// come from the watched peers; a node with failing targets requests those of all peers after a change
// of the View (handover.go).
//
// Invariant: each node reports the targets that it scrapes according to its own View, so disagreements
// about ownership are visible.
//
// Invariant: while the nodes agree, the size of the responses for a page does not depend on the number
// of targets.
package targets
