// Package tail reads lines from files while programs write and rotate them.
//
//	targets ─► poll: stat, inotify, open ─► pending logs ──► read, split into lines
//	             ▲                                             │
//	             │                                             ▼
//	           store ◄──── save the position ◄──────────── Sink.Append
//
// A log is the sequence of lines under one selected path. It has one file, or several while
// rotated ones are still being read. One goroutine polls all files and one reads them. They share
// a lock, which the reader releases during Append, so new files are opened while a sink blocks.
//
// A position has an offset, a hash of the first bytes and a hash of the bytes before the offset.
// It belongs to the content and not to the inode, so it follows a rename, a copy that precedes a
// truncation, a compression, and a replacement by the same content. Names only narrow the search
// for that content: identify.go has the rules for selected files, and rotation.go, moved.go and
// unseen.go the rules for unselected ones.
//
// A Tailer holds the lock and runs both goroutines. The state and the rules are in its parts, none
// of which calls a part in a higher row:
//
//	fileChecker, batchReader                     detect changes; read and commit lines
//	contentTracker                               matches content with positions
//	rotationSearch, startPolicy, groupMember    find rotated files and initial offsets
//	fileTable, fileOpener, batch                 open files and their lines
//	logSet, targetSet, positionStore, inbox      logs, watches, positions and pending updates
//
// Invariant: an unselected file is read only if it is the file of a position, has its content,
// or is a later rotation of a selected log; and never if it is excluded.
// Invariant: a position moves after Append has returned nil, in one small write. Lines that are
// read again after a kill have the same Origin.ID and At, by which a queue leaves them out.
// Invariant: the lines of a log keep the order in which they were written, also across a rotation.
// Invariant: memory is bounded by one buffer for all files, and a few hundred bytes for each.
//
// SetTargets, SetSink and Update may be called before and during Run. Package filematch finds files.
package tail
