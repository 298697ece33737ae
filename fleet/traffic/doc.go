// Package traffic measures the data that passes through the fleet. A Meter polls all nodes when it is
// queried, and adds up their responses:
//
//	Balances, Signals              the items that enter and leave components, and the fleet
//	Volume                         the active series, with proposals for rules that reduce them
//	SampleSeries, SampleShapes     samples of the series, to try a configuration on
//	SurveySeries                   the metrics and their labels
//	Duplicates                     the series that several nodes send
//
// # History of the signals
//
// A node saves its part of the overview's chart every minute and when it stops, and one peer keeps a
// copy (signals_history.go, signals_copies.go). A part is missing shortly before a crash, or if both
// copies are gone. Each point has the share of missing nodes, so that the page can estimate their
// rates from those of the others.
//
// Invariant: a node takes only one snapshot of its series at a time.
//
// Invariant: the history of a process counts once, whether it comes from the node or from a copy.
package traffic
