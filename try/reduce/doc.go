// Package reduce chooses the rules that remove the most series from a fleet, without changing the result
// of any query. It does no I/O.
//
//	survey of all metrics ─┐              ┌─► Rules ─► components, or values for the chart
//	running rules ─────────┼─► Propose ───┼─► Conflicts: queries that the running rules break
//	users' queries ────────┘              └─► Blockers: queries that prevent further rules
//
// A metric is dropped if no query reads it. Otherwise it loses the buckets that no query reads, and the
// labels that no query needs. Package queries gives all verdicts.
//
// The result replaces the components of an earlier result. Their series are no longer in the survey, so
// their rules are read from the running configuration, and chosen again if they still pass.
//
// Invariant: a rule names one metric. A metric, bucket or label that appears later passes unchanged.
//
// Invariant: the rules pass the check together, not only one by one.
//
// Limitations: a metric has the same rules for all jobs, and one function.
package reduce
