// Package aggregate is the engine of prometheus.aggregate: a Sink that removes labels from series,
// and writes one series for all inputs with the same remaining labels, on any number of nodes.
//
//	Resolve ─► no rule takes it ─► the next sink's handle, as in package relabel
//	   └─────► input table
//	Append ──► other samples ─────────────────────────────────────► next sink
//	   └─────► sharding.Node ─► the shard's owner ─► shard.Shard ─► outputs ─┘
//
// Package wire has the formats, package shard the arithmetic, and package cluster the decisions.
// This package applies the rules and performs the I/O. testkit/sim checks these laws:
//
//  1. Between two writes, a counter grows by the increases of its inputs between the two cuts, plus
//     the first values of new ones (starts.go). A gauge is the function of its inputs at the cut.
//  2. That holds, in the same series, through planned changes of the cluster, reloads, outages,
//     lost, repeated and reordered messages, and any spread of the inputs over the nodes.
//  3. One crash loses no increase of an input that continues without a reset. A crash during a
//     write may lose or double one interval.
//  4. In any history, a counter has one writer and never falls, and no run counts an
//     increase twice.
//  5. The buckets of a classic histogram are written together, and counters with equal labels are
//     in the same run.
//  6. A series that no rule takes passes unchanged.
//  7. An old total never counts. The increases of a backlog count once, at their own times.
//  8. A sample that no shard can use passes (divert.go).
//
// Whether a rule takes a sample may depend on its type, which Resolve does not know. Such a series
// is an input too, and is resolved in the next sink when its first sample has to pass.
//
// An output that ends and returns continues its total. To bound that state, a shard starts a new
// run when most of its outputs have ended. A native histogram restarts at zero once a day, marked
// as a reset, to shed its unused buckets. With custom buckets it has one output for each list of
// bounds.
//
// When a rule takes over a raw series, that continues until the output replaces it (takeover.go).
// When a rule gives up a series, the release of its handle withdraws the input (returning.go).
// A start with other rules than at the last stop is treated like a reload (stored_rules.go).
//
// Invariant: a batch without inputs is passed on as it is.
//
// Limitations: Flush does not make inputs durable, which is safe only because their values are
// cumulative. Exemplars and start timestamps of inputs are dropped. Raw series get no marker if the
// rule comes with a start that has no stored rules.
package aggregate
