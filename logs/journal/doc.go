// Package journal reads the journal of systemd, without its library and without
// journalctl, and follows it.
//
//	folder ─► members ─► merge by place ─► converter ─► logs.Sink
//	                                                └─► position, on disk
//
// A journal is many files: one that the system writes to, one for each user, those that
// were rotated away, and those of other machines. Each file is a run of entries, and each
// entry has a place: a number that its source counts, and times. A source is whoever
// counts the entries, one journald for as long as its files last. A place is written as
// systemd's cursor, which journalctl takes, too.
//
// The position is the last place of each source. It is saved when the sink has taken the
// lines. A process that was killed before appends one batch again, under the same numbers, by
// which a log that has it leaves it out.
//
// Files are read while they are written, and nobody locks them. So their header is read
// first, and of the rest only what it counts: that was complete before. The folder is
// looked at twice a second. This costs a few system calls, works on any file system, and
// needs none of the kernel's watches, of which there are few.
//
// Invariant: entries of one source are given out in the order of their numbers, also where
// they are in several files: see merge.refresh.
// Invariant: an entry that journald copies from /run to /var is returned once: see flush.go.
// Invariant: whatever a file holds, reading ends, and takes memory within bounds: each
// offset that is followed is greater than the one before, and what is longer than maxField
// is cut.
// Invariant: journal files are only read.
//
// It is not a search: matches are looked up in each entry, not in the file's index.
package journal
