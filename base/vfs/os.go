package vfs

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"syscall"
)

// OS returns the real file system. Files are created with mode 0600 and directories with 0700, so
// that only divvy's user can read them. Changes time out as described at WithTimeout.
func OS() FS { return storageDisk }

// storageDisk is shared by the process, so that only the first writer waits for a stalled disk, and
// no component's change can overtake that of its predecessor.
var storageDisk = WithTimeout(osFS{})

type osFS struct{}

// osFile adds Size and Named to *os.File.
type osFile struct{ *os.File }

func (f osFile) Size() (int64, error) {
	st, err := f.Stat()
	if err != nil {
		return 0, err
	}
	return st.Size(), nil
}

func (f osFile) Named(name string) (bool, error) {
	named, err := os.Stat(name)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err != nil {
		return false, err
	}

	st, err := f.Stat()
	return err == nil && os.SameFile(st, named), err
}

func (osFS) MkdirAll(dir string) error    { return os.MkdirAll(dir, 0o700) }
func (osFS) Rename(old, new string) error { return os.Rename(old, new) }
func (osFS) Remove(name string) error     { return os.Remove(name) }

func (osFS) List(dir string) ([]string, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}

	var names []string
	for _, e := range entries {
		if !e.IsDir() {
			names = append(names, e.Name())
		}
	}
	return names, nil
}

func (osFS) Open(name string) (File, error) {
	return wrapFile(os.Open(name))
}

func (osFS) Create(name string, exclusive bool) (File, error) {
	flags := os.O_RDWR | os.O_CREATE
	if exclusive {
		flags |= os.O_EXCL
	}
	return wrapFile(os.OpenFile(name, flags, 0o600))
}

// wrapFile keeps a nil *os.File from becoming a File that is not nil.
func wrapFile(f *os.File, err error) (File, error) {
	if err != nil {
		return nil, err
	}
	return osFile{f}, nil
}

func (osFS) SyncDir(dir string) error {
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}

// Lock uses flock(2), which the kernel releases however the process ends. If the lock file is not
// writable, it is opened read-only.
func (osFS) Lock(name string) (Handle, error) {
	f, err := os.OpenFile(name, os.O_RDWR|os.O_CREATE, 0o600)
	if errors.Is(err, syscall.EROFS) || errors.Is(err, fs.ErrPermission) {
		f, err = os.Open(name)
	}
	if err != nil {
		return nil, err
	}

	err = syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB)
	switch {
	case err == nil:
		return osFile{f}, nil
	case errors.Is(err, syscall.EWOULDBLOCK):
		err = ErrLocked
	}

	_ = f.Close() // the file was not written
	return nil, fmt.Errorf("lock %s: %w", name, err)
}
