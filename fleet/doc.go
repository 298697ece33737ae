// Package fleet defines the status of a node and of the whole fleet, and derives the verdict: a list
// of all problems as sentences. It sends no requests; package report polls the nodes.
//
//	Config's functions ─► Observer.Complete ─► Node ─┐
//	                                                 ├─► NewStatus ─► Judge ─► Status
//	                             the Nodes of peers ─┘
//
// An Observer holds all state. It records a timeline of cluster events and past owners, when scrapes
// are skipped and endpoints lose items, since when endpoints fail or are behind, and the backlogs of
// absent nodes. The verdict depends only on the fields of a Status.
//
// # Problems
//
// Each code has a rule with its severity, its runbook and the codes that can cause it (rules.go). An
// effect is listed only with its cause, so a failing receiver is one problem although it delays the
// queues of several nodes. Restarts and rollouts have grace periods (planned.go, deadends.go).
//
// Invariant: a fleet is well only if all its nodes, targets and endpoints were examined (assessment.go).
//
// Invariant: a problem has one cause, however many nodes it affects.
//
// Invariant: problems do not change a component's health, so that a bad sender or a database outage
// fails no probe.
package fleet
