// Package kube follows the logs of containers over the API of Kubernetes. The nodes of a
// cluster share them, and a log that moves takes along how far it was read.
//
//	pods/NAME ────────► state ─► next instance to read
//	pods/NAME/log ────► splitter ─► sieve ─┐
//	                                       ├─► shelf ─► Sink.Append ─► trail ─► Cursor
//	logs of other containers ──────────────┘
//
// Times in a log do not only rise, and an answer begins with a whole second. So a position
// says how many lines since a second were read, and which the last one was: see Cursor. It
// also tells the log of one instance of a container from that of another, and a file from
// the one that took its place.
//
// A container that is started again has a new log, and the API still has the one before. An
// instance is read to its end before the next one is begun (state.next).
//
// An ownership.Table decides which logs this node reads, and exchanges their cursors with other
// nodes (share.go). The labels of a log are no part of its position.
//
// Invariant: what has no time is no line: it is the rest of a split line, or an error of the
// kubelet.
// Invariant: a position is saved and handed over when the sink has taken the lines before it,
// and not those that a later stage still holds. Lines that are read again because the process
// was killed between the two have the same Origin.ID and At, by which a log that has them
// leaves them out.
// Invariant: when Run returns, nothing that it began is alive.
//
// Limitations: the API has the present file of an instance and of the one before. What was
// rotated away while nobody followed is missing, and counted as a jump.
package kube
