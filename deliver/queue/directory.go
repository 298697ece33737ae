package queue

import (
	"errors"
	"fmt"
	"log/slog"
	"path"

	"github.com/divvy-collector/divvy/base/vfs"
)

// A directory gives the parts of a Queue access to its files and reports their disk errors.
// It is immutable.
type directory struct {
	fs       vfs.FS
	name     string
	useFsync bool
	log      *slog.Logger
	setFault func(diskOp, error) (changed bool) // stores a result for Stats
}

func newDirectory(cfg Config, setFault func(diskOp, error) bool) *directory {
	return &directory{
		fs:       cfg.FS,
		name:     cfg.Dir,
		useFsync: cfg.SyncEvery >= 0,
		log:      cfg.Log,
		setFault: setFault,
	}
}

func (d *directory) filePath(name string) string { return path.Join(d.name, name) }

func (d *directory) openFile(name string) (vfs.File, error) { return d.fs.Open(d.filePath(name)) }

// syncFile syncs f unless syncing is disabled.
func (d *directory) syncFile(f vfs.File) error {
	if !d.useFsync {
		return nil
	}
	return f.Sync()
}

// isUnlinked reports whether name no longer refers to f. It returns false if the check fails.
func (d *directory) isUnlinked(f vfs.Handle, name string) bool {
	linked, err := f.Named(d.filePath(name))
	return err == nil && !linked
}

// reportResult records the result of op, and logs a change between success and failure.
func (d *directory) reportResult(op diskOp, err error) {
	changed := d.setFault(op, err)
	switch {
	case changed && err != nil:
		d.log.Warn("cannot write the queue to disk; new data is buffered in memory", "dir", d.name, "err", err)
	case changed:
		d.log.Info("the queue is written to disk again", "dir", d.name)
	}
}

// A dirLock is the exclusive right to write to a directory. It is not safe for concurrent use.
type dirLock struct {
	dir      *directory
	handle   vfs.Handle // nil: not held
	disabled error      // why the directory must not be written until the next Open
}

// acquire creates and locks the directory, unless the lock is already held. Errors are also
// reported to the directory.
func (l *dirLock) acquire() error {
	if l.disabled != nil || l.isHeld() {
		return l.disabled
	}

	err := l.dir.fs.MkdirAll(l.dir.name)
	if err == nil {
		l.handle, err = l.dir.fs.Lock(l.dir.filePath("lock"))
	}
	l.dir.reportResult(opDir, err)
	return err
}

func (l *dirLock) isHeld() bool { return l.handle != nil }

// isDeleted reports whether the lock file was deleted. The lock must be held.
func (l *dirLock) isDeleted() bool { return l.dir.isUnlinked(l.handle, "lock") }

// disable makes all later calls of acquire fail with err.
func (l *dirLock) disable(err error) {
	l.disabled = err
	l.dir.reportResult(opDir, err)
}

// replaceFile locks a new file after the old one was deleted, and reports whether another process
// locked it first. That process has read the directory and continues its sequence numbers, so this
// Log must never write there again.
func (l *dirLock) replaceFile() (takenOver bool) {
	_ = l.handle.Close() // a lock on a deleted file has no effect
	l.handle = nil

	err := l.acquire()
	if !errors.Is(err, ErrLocked) {
		return false
	}

	l.disable(fmt.Errorf("lock file was deleted (using only memory until the queue is reopened): %w", err))
	return true
}

func (l *dirLock) close() error {
	if !l.isHeld() {
		return nil
	}
	return l.handle.Close()
}
