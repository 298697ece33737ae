package queue

import (
	"errors"
	"sync"

	"github.com/divvy-collector/divvy/base/vfs"
)

// A syncBatch lists changes that are not yet synced.
type syncBatch struct {
	finished   []finishedFile // closed after the sync
	active     vfs.File       // nil: no new data
	dirChanged bool
}

// A syncer makes the changes of a writer survive a power cut. It does not block the writer during
// fsync, which can take seconds. It is safe for concurrent use.
type syncer struct {
	dir    *directory
	index  *index
	writer *writer

	mu      sync.Mutex // held from the flush to the end of the sync
	lastErr error      // of the latest failed sync; never cleared
}

// ensureDurable implements Queue.Sync.
func (s *syncer) ensureDurable() error {
	s.mu.Lock()
	defer s.mu.Unlock()

	b, flushErr := s.writer.flush()
	err := errors.Join(flushErr, s.syncLocked(b))
	switch {
	case err != nil:
		return err
	case s.index.hasPending():
		return ErrDisk
	}
	return s.lastErr
}

// trySync flushes and syncs the writer, and reports whether the directory is locked for writing.
// Errors are visible in Stats.
func (s *syncer) trySync() (dirLocked bool) {
	s.mu.Lock()
	defer s.mu.Unlock()

	b, err := s.writer.flush()
	_ = s.syncLocked(b)
	return err == nil
}

// syncLocked syncs b and reports the result to the directory. The caller must hold mu.
func (s *syncer) syncLocked(b syncBatch) error {
	var errs []error
	for _, f := range b.finished {
		errs = append(errs, s.dir.syncFile(f.File), f.Close())
	}

	if b.active != nil {
		if err := s.dir.syncFile(b.active); err != nil {
			errs = append(errs, err)
			s.writer.retireFile(b.active)
		}
	}

	if b.dirChanged && s.dir.useFsync {
		errs = append(errs, s.dir.fs.SyncDir(s.dir.name))
	}

	err := errors.Join(errs...)
	s.dir.reportResult(opSync, err)
	if err != nil {
		s.lastErr = err
	}
	return err
}
