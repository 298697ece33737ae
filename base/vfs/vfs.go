// Package vfs abstracts the few file operations that divvy's storage needs, so that tests can
// simulate crashes and disk errors.
//
// OS is the real file system. Mem is an in-memory one that tracks which bytes and names are synced.
// It can therefore produce the state of the disk after a process crash (all written data) or a
// power cut (the synced data and any part of the rest).
//
// Invariant: a crash leaves a prefix of the writes to each file, including every write that
// returned nil. Mem.PowerCut describes the possible results of a power cut.
//
// Invariant: no file is written through a memory mapping. On a stalled disk, a thread would wait in
// a page fault without releasing its Go processor, and stop the whole process.
//
// Invariant: both file systems pass vfstest.TestFS.
//
// It is not a general file system: it cannot list subdirectories, truncate files or set
// permissions.
package vfs

import (
	"errors"
	"io"
)

// ErrLocked is returned when another process, or another part of this one, holds the requested
// lock.
var ErrLocked = errors.New("in use by another process")

// FS is a file system. It is safe for concurrent use. Names are slash-separated paths. Errors match
// the errors of io/fs and syscall (ErrNotExist, ErrExist, ENOSPC, EROFS, EIO).
type FS interface {
	// MkdirAll creates dir and its parents unless they exist.
	MkdirAll(dir string) error
	// List returns the names of the files in dir, sorted, without dir itself.
	List(dir string) ([]string, error)
	// Open opens an existing file for reading.
	Open(name string) (File, error)
	// Create opens a file for reading and writing, creating it if necessary. If the file exists,
	// Create keeps its content, or fails with ErrExist if exclusive is set.
	Create(name string, exclusive bool) (File, error)
	// Rename renames a file within its directory.
	Rename(old, new string) error
	// Remove deletes a file. Open handles can still read it.
	Remove(name string) error
	// SyncDir makes the names in dir survive a power cut.
	SyncDir(dir string) error
	// Lock locks the named file, creating it if necessary, until the Handle is closed or the
	// process ends. The error matches ErrLocked if the lock is already held. A lock belongs to the
	// file, not to the name: once the file is deleted, another process can lock a new one of that
	// name.
	Lock(name string) (Handle, error)
}

// A Handle is an open file or a held lock.
type Handle interface {
	io.Closer
	// Named reports whether name still refers to this file. It does not once the file or its
	// directory is deleted, moved or replaced. After an error, which may be temporary, the result
	// is unknown.
	Named(name string) (bool, error)
}

// File is an open file. Reads and writes at different offsets may run concurrently.
type File interface {
	io.ReaderAt
	// WriteAt writes in ascending order. After it returns nil, the data survives kill -9.
	io.WriterAt
	Handle
	// Size returns the length in bytes.
	Size() (int64, error)
	// Sync makes all earlier writes survive a power cut.
	Sync() error
}
