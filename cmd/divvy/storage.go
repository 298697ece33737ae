package main

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"syscall"
)

// A storageLock keeps other processes from using the same storage path. It
// vanishes with the process, however that ends.
type storageLock struct{ file *os.File }

// errStorageInUse says that another process holds the lock.
var errStorageInUse = errors.New("another divvy uses it")

// systemStorage is where relative storage paths begin for a service or a container
// that starts in /.
const systemStorage = "/var/lib/divvy"

// storageDir returns the directory that path means in the working directory wd:
// never one below / by accident, unless exists says that an earlier build has
// left its storage there.
func storageDir(path, wd string, exists func(dir string) bool) string {
	if filepath.IsAbs(path) || wd != "/" || exists(filepath.Join(wd, path)) {
		return path
	}
	return filepath.Join(systemStorage, filepath.Join(wd, path))
}

// resolveStoragePath makes StoragePath the directory that it means.
func (c *Config) resolveStoragePath() {
	if c.StoragePath == "" {
		return // Validate refuses it
	}
	wd, err := os.Getwd()
	if err != nil {
		return // what is wrong with it shows when the storage is opened
	}
	c.StoragePath = storageDir(c.StoragePath, wd, func(dir string) bool {
		_, err := os.Stat(filepath.Join(dir, lockName))
		return err == nil
	})
}

// lockName is the file in the storage path that the lock is on.
const lockName = "lock"

// lockStorage makes dir and locks it. Another process that uses dir is an error,
// and so is a dir that cannot be made or that this user may not write: it is a
// mistake in the command line or in its rights. If required is false, it is a
// warning.
//
// A dir that is there on a full or read-only disk gives a warning and no lock:
// the disk has a fault, and divvy goes on with what memory holds.
func lockStorage(dir string, required bool, log *slog.Logger) (*storageLock, error) {
	degraded := func(err error) (*storageLock, error) {
		if required && !isDiskFault(dir, err) {
			return nil, fmt.Errorf("open storage path: %w; name a directory that user %d can write with --storage.path, "+
				"or start without one with --storage.required=false", err, os.Getuid())
		}
		log.Warn("storage path cannot be written; what is not sent yet is lost when divvy stops",
			"path", dir, "err", err)
		return &storageLock{}, nil
	}
	if err := os.MkdirAll(dir, 0o750); err != nil {
		return degraded(err)
	}
	// The lock is advisory and belongs to the open file: it ends with the process,
	// also with kill -9, and leaves nothing to clean up.
	name := filepath.Join(dir, lockName)
	file, err := os.OpenFile(name, os.O_RDWR|os.O_CREATE, 0o640)
	if errors.Is(err, syscall.EROFS) || errors.Is(err, os.ErrPermission) {
		// A lock on a file that is only read excludes others just as well.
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

// isDiskFault reports whether dir cannot be written because its disk is full, broken
// or read-only. A read-only disk without dir is a wrong choice of dir instead.
func isDiskFault(dir string, err error) bool {
	if errors.Is(err, syscall.EROFS) {
		info, err := os.Stat(dir)
		return err == nil && info.IsDir()
	}
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) || errors.Is(err, syscall.EIO)
}

// flock locks file, or closes it and says who has it.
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

// Close gives the lock back. The file stays: removing it would race with a
// process that has just opened it.
func (l *storageLock) Close() error {
	if l.file == nil {
		return nil
	}
	return l.file.Close()
}
