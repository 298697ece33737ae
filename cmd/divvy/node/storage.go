package node

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"syscall"
)

// A storageLock keeps other processes from using the same storage path. It is released when the
// process exits for any reason.
type storageLock struct{ file *os.File }

// errStorageInUse means that another process holds the lock.
var errStorageInUse = errors.New("another divvy uses it")

// systemStorage is the base of relative storage paths for a service or container that starts in /.
const systemStorage = "/var/lib/divvy"

// storageDir resolves path for the working directory wd. If wd is /, a relative path is placed
// below systemStorage, unless exists reports that an earlier build left its storage directly below
// /.
func storageDir(path, wd string, exists func(dir string) bool) string {
	if filepath.IsAbs(path) || wd != "/" || exists(filepath.Join(wd, path)) {
		return path
	}
	return filepath.Join(systemStorage, filepath.Join(wd, path))
}

// resolveStoragePath applies storageDir to StoragePath.
func (c *Config) resolveStoragePath() {
	if c.StoragePath == "" {
		return // Validate rejects it
	}

	wd, err := os.Getwd()
	if err != nil {
		return // opening the storage reports the error
	}

	c.StoragePath = storageDir(c.StoragePath, wd, func(dir string) bool {
		_, err := os.Stat(filepath.Join(dir, lockName))
		return err == nil
	})
}

// lockName is the name of the lock file in the storage path.
const lockName = "lock"

// lockStorage creates and locks dir. It fails if another process uses dir. It also fails if dir
// cannot be created or this user may not write it, which indicates a wrong flag or wrong
// permissions; if required is false, that is only a warning.
//
// An existing dir on a full or read-only disk causes a warning and may stay unlocked. This is a
// disk fault, so divvy continues with queues in memory.
func lockStorage(dir string, required bool, log *slog.Logger) (*storageLock, error) {
	degraded := func(err error) (*storageLock, error) {
		remedy := suggestStorageRemedy(err, os.Getuid(), isInContainer())
		if required && !isDiskFault(dir, err) {
			return nil, fmt.Errorf("open storage path: %w; %s, or start without one with --storage.required=false",
				err, remedy)
		}
		log.Warn("storage path cannot be written; unsent data is lost when divvy stops",
			"path", dir, "err", err, "remedy", remedy)
		return &storageLock{}, nil
	}

	if err := os.MkdirAll(dir, 0o750); err != nil {
		return degraded(err)
	}

	// The lock is advisory and belongs to the open file. It is released when the process exits,
	// even after kill -9, and needs no cleanup.
	name := filepath.Join(dir, lockName)
	file, err := os.OpenFile(name, os.O_RDWR|os.O_CREATE, 0o640)
	if errors.Is(err, syscall.EROFS) || errors.Is(err, os.ErrPermission) {
		// A lock on a read-only file excludes other processes too.
		if file, readErr := os.Open(name); readErr == nil {
			if lockErr := flock(file, dir); lockErr != nil {
				return nil, lockErr
			}
			if _, err := degraded(err); err != nil {
				return nil, errors.Join(err, file.Close())
			}
			return &storageLock{file}, nil
		}
	}

	if err != nil {
		return degraded(err)
	}

	if err := flock(file, dir); err != nil {
		return nil, err
	}
	return &storageLock{file}, nil
}

// suggestStorageRemedy returns the remedy for an error in opening the storage path as user uid.
func suggestStorageRemedy(err error, uid int, inContainer bool) string {
	general := fmt.Sprintf("name a directory that user %d can write with --storage.path", uid)
	switch {
	case inContainer && errors.Is(err, syscall.EROFS):
		return "mount a writable volume there, such as an emptyDir, or " + general
	case inContainer && errors.Is(err, os.ErrPermission):
		return fmt.Sprintf("set fsGroup: %d in the pod's securityContext; for a hostPath, run as user 0 "+
			"(runAsUser, or the image whose tag ends in -root); or %s", uid, general)
	}
	return general
}

// isDiskFault reports whether dir cannot be written because its disk is full, broken
// or read-only. A read-only disk without dir is a wrong choice of dir instead.
func isDiskFault(dir string, err error) bool {
	if errors.Is(err, syscall.EROFS) {
		info, err := os.Stat(dir)
		return err == nil && info.IsDir()
	}
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) || errors.Is(err, syscall.EIO)
}

// flock locks file. On failure it closes the file.
func flock(file *os.File, dir string) error {
	err := syscall.Flock(int(file.Fd()), syscall.LOCK_EX|syscall.LOCK_NB)
	if err == nil {
		return nil
	}

	closeErr := file.Close()
	if errors.Is(err, syscall.EWOULDBLOCK) {
		return fmt.Errorf("lock storage path %s: %w; stop it, or give this one its own --storage.path", dir, errStorageInUse)
	}
	return fmt.Errorf("lock storage path %s: %w", dir, errors.Join(err, closeErr))
}

// Close releases the lock. The file stays: removing it would race with a process that has just
// opened it.
func (l *storageLock) Close() error {
	if l.file == nil {
		return nil
	}
	return l.file.Close()
}
