// Package journal reads the journal of systemd, without its library and without
// journalctl, and follows it.
//
//	dirScanner ─► files ─► fileMerger ─► converter ─► logs.Sink
//	                                                    └─► position, on disk
//
// A journal consists of many files: the active system file, one for each user, rotated files, and
// files of other machines. Each entry has a cursor, which holds a sequence number and timestamps. A
// source assigns the sequence numbers: it is one journald, for as long as its files exist. Cursors
// use systemd's text format, which journalctl accepts.
//
// The position is the last cursor of each source. It is saved once the sink has accepted the lines.
// After a kill, one batch may be appended again with the same numbers, by which a queue drops the
// duplicates.
//
// Files are read without locks while they are written. So the header is read first, and then only
// the entries that it counts, which are complete. The directories are polled twice a second. That
// costs a few system calls, works on any file system, and needs none of the scarce inotify watches.
//
// Invariant: the entries of a source are returned in sequence order, even across files: see
// fileMerger.refresh.
//
// Invariant: an entry that journald copies from /run to /var is returned once: see flush.go.
//
// Invariant: reading terminates with bounded memory for any file content: each offset followed is
// greater than the previous one, and fields are truncated at maxField.
//
// Invariant: journal files are only read.
//
// Matches are checked against each entry; the index of a file is not used.
package journal
