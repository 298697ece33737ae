// Package testbed provides scrape targets and a remote write receiver that together detect data
// loss in a collector.
//
//	Fleet ──scrape──► collector ──remote write──► Receiver
//	  │ every response is numbered                   │ every number is recorded
//	  └───────────────► Check ◄──────────────────────┘
//
// Each target counts the scrapes that it has served and exposes the count as
// testbed_scrapes_total{target="t0007"}. The receiver records every count that arrives. Check
// compares the two: a count that was served but never arrived is a lost scrape, and a count that
// arrived twice is a duplicate. CheckSlots uses only the targets: it checks that each was scraped
// once per interval and, if collectors send NodeHeader, reports by which node.
//
// Fleet and Receiver are http.Handlers; Open serves both on loopback. Faults can be injected into
// both at run time (Mode, Fault). The demo, the process tests and the benchmark use the same code;
// the benchmark runs it as a separate program, cmd/testbed.
//
// Invariant: a target's count increases by one with every scrape, so any two scrapes can be
// distinguished, whichever node made them.
//
// Invariant: the receiver counts a request completely or not at all.
//
// Invariant: a response costs little more than copying it, so that the fleet and the receiver fit
// on the second core during a measurement.
//
// The receiver is not a time series database: it keeps counts, and stores samples only if
// ReceiverConfig.Record is set.
package testbed
