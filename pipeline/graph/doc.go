// Package graph turns the text of a configuration into a plan: its blocks, their roles and
// references, and their evaluation order. It does not use the clock, the disk or the network, and
// starts no goroutines. Package pipeline executes the plan.
//
//	sources ──Parse──► body ──Plan──► Module ──► Nodes, in order
//	                                    │
//	                                    └ Declares: Modules that Nodes instantiate
//
// A Module is one body of blocks: the root, the body of a declare block, the template of a foreach
// block, or an imported file. A Node is a block of a Module that is evaluated. A Module holds no
// values: a declare block that is instantiated three times has one Module, and package pipeline
// keeps three sets of values for it.
//
// Every error is a diagnostic with a file, line, column and suggested fix. All errors are reported,
// not only the first.
//
// Invariant: in Module.Nodes, each node comes after the nodes in its After.
//
// Invariant: a Module is immutable once it has been planned without errors, except that evaluation
// marks secrets in the syntax tree. Only one goroutine at a time may therefore evaluate a Module.
package graph
