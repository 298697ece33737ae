// Package kubepods follows container logs through the Kubernetes API. The nodes of a cluster share the
// logs, and a log's position is handed over when its owner changes.
//
//	pods/NAME ────────► state ─► next instance to read
//	pods/NAME/log ────► split ─► skip old ─┐
//	                                       ├─► lineBuffer ─► Sink.Append ─► cursorTracker ─► Cursor
//	logs of other containers ──────────────┘
//
// Timestamps in a log are not monotonic, and a request can only start at a whole second. A position
// therefore counts the lines read since a given second and identifies the last of them: see Cursor.
// It also distinguishes the instances of a container, and detects file rotation.
//
// A restarted container has a new log, and the API still serves the previous one. Each instance is
// read to its end before the next one (containerState.nextAction).
//
// An ownership.Table decides which logs this node reads, and exchanges their cursors with other
// nodes (ownership.go). The labels of a log are not part of its position.
//
// Invariant: text without a timestamp is not a log line, but the rest of a split line or a kubelet
// error.
//
// Invariant: a position is saved and handed over only after the sink has accepted the lines before
// it, and it excludes lines that a later stage still holds. If the process is killed before the
// position is saved, the lines are read again with the same Origin.ID and At, so that a queue can
// drop the duplicates.
//
// Invariant: when Run returns, all of its goroutines have exited.
//
// Limitations: the API serves only the latest file of the current and the previous instance. Lines
// that are rotated away while no node follows the log are lost; this is counted as a jump.
package kubepods
