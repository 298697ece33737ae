// Package positions stores how far the sources of logs have read. A source supplies only the
// encoding of its cursor. The formats match the released builds:
//
//	type   file            source
//	Log    positions       loki.source.file
//	Log    position        loki.source.journal
//	Slots  positions       loki.source.docker, .kubernetes and .podlogs
//	Table  positions.json  loki.source.kubernetes_events
//
// Each position has a checksum of its own, so damage costs only the positions that it touches. FirstStart keeps
// the time before which a source may skip data in the file started.v1.
//
// A second after a source has read lines, it syncs the queues and then its positions. The source
// waits meanwhile, so a sync that takes over 100 ms delays the next by ten times its duration.
//
// ReadAlloy reads the file of Alloy, Promtail and Grafana Agent.
//
// Invariant: a position whose write has returned nil survives the death of the process.
//
// Invariant: positions are synced after the lines before them. Only a file that is being replaced
// is synced even if its lines cannot be.
//
// Limitation: the kernel may write a position to the disk before it is synced. A power cut in the
// next second then loses lines.
package positions
