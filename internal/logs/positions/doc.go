// Package positions stores how far the sources of logs have read. A source supplies only the
// encoding of its cursor. The formats match the released builds:
//
//	type   file            source
//	Log    positions       loki.source.file
//	Log    position        loki.source.journal
//	Slots  positions       loki.source.docker, .kubernetes and .podlogs
//	Table  positions.json  loki.source.kubernetes_events
//
// ReadAlloy reads the file of Alloy, Promtail and Grafana Agent.
//
// Invariant: a position whose write has returned nil survives the death of the process.
package positions
