package vfstest

import (
	"sync"

	"github.com/divvy-collector/divvy/base/vfs"
)

// A Freezer is a disk whose changes can be made to wait, as under fsfreeze(8). Reads go on.
type Freezer struct {
	vfs.FS

	mu     sync.Mutex
	thawed chan struct{} // nil: it was never frozen
}

// Freeze makes changes wait until thaw is called.
func (f *Freezer) Freeze() (thaw func()) {
	f.mu.Lock()
	defer f.mu.Unlock()

	thawed := make(chan struct{})
	f.thawed = thawed
	return func() { close(thawed) }
}

func (f *Freezer) awaitThaw() {
	f.mu.Lock()
	thawed := f.thawed
	f.mu.Unlock()

	if thawed != nil {
		<-thawed
	}
}

// Create implements vfs.FS.
func (f *Freezer) Create(name string, exclusive bool) (vfs.File, error) {
	f.awaitThaw()
	file, err := f.FS.Create(name, exclusive)
	if err != nil {
		return nil, err
	}
	return freezerFile{file, f}, nil
}

// Rename implements vfs.FS.
func (f *Freezer) Rename(old, new string) error {
	f.awaitThaw()
	return f.FS.Rename(old, new)
}

// Remove implements vfs.FS.
func (f *Freezer) Remove(name string) error {
	f.awaitThaw()
	return f.FS.Remove(name)
}

type freezerFile struct {
	vfs.File
	disk *Freezer
}

func (f freezerFile) WriteAt(p []byte, off int64) (int, error) {
	f.disk.awaitThaw()
	return f.File.WriteAt(p, off)
}

// Close leaves the file open, because the kernel completes a waiting write after close(2).
func (freezerFile) Close() error { return nil }
