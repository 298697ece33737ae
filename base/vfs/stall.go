package vfs

import (
	"errors"
	"io/fs"
	"slices"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/base/supervise"
)

const (
	// stallTimeout is how long a change may take. Changes go to the page cache, so a busy disk needs
	// far less.
	stallTimeout = 2 * time.Second

	// The timeout is waited for in steps, so that a pause of the process counts as only one of them.
	stallSteps = 4
)

// ErrStalled is returned by changes while the disk does not respond. The change that has timed out
// may still take effect, but not after any later one.
var ErrStalled = errors.New("the disk is stalled: a write has not returned for " + stallTimeout.String())

// WithTimeout returns a disk on which a stall is an error, as a lack of space is. Once Create,
// Rename, Remove or WriteAt has timed out, they all fail with ErrStalled until that call has returned.
//
// The other methods wait. A failed read would look like damage, a failed Sync means that data is
// lost, and MkdirAll and Lock must not let a new user read files that may still change.
func WithTimeout(disk FS) FS {
	t := &timeoutFS{FS: disk}
	t.returned.L = &t.mu
	return t
}

// AwaitStalled waits for the changes that have timed out, if disk is from WithTimeout.
func AwaitStalled(disk FS) {
	t, ok := disk.(*timeoutFS)
	if !ok {
		return
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	for t.overdue > 0 {
		t.returned.Wait()
	}
}

type timeoutFS struct {
	FS

	mu       sync.Mutex
	overdue  int       // changes that have timed out and not returned
	returned sync.Cond // signals a decrease of overdue
}

// change calls do in a goroutine, because a system call cannot be interrupted. If do succeeds after
// the timeout, undo is called unless it is nil.
func (t *timeoutFS) change(name string, do func() error, undo func()) error {
	if t.isStalled() {
		return &fs.PathError{Op: "write", Path: name, Err: ErrStalled}
	}

	result := make(chan error, 1)
	go func() { result <- supervise.Catch(do) }()

	for range stallSteps {
		select {
		case err := <-result:
			return err
		case <-time.After(stallTimeout / stallSteps):
		}
	}

	t.addOverdue(1)
	go func() {
		if err := <-result; err == nil && undo != nil {
			undo()
		}
		t.addOverdue(-1)
	}()
	return &fs.PathError{Op: "write", Path: name, Err: ErrStalled}
}

func (t *timeoutFS) isStalled() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.overdue > 0
}

func (t *timeoutFS) addOverdue(n int) {
	t.mu.Lock()
	defer t.mu.Unlock()

	t.overdue += n
	t.returned.Broadcast()
}

func (t *timeoutFS) Create(name string, exclusive bool) (File, error) {
	var f File
	create := func() (err error) {
		f, err = t.FS.Create(name, exclusive)
		return err
	}
	closeUnused := func() { _ = f.Close() } // it was not written

	if err := t.change(name, create, closeUnused); err != nil {
		return nil, err
	}
	return &timeoutFile{File: f, disk: t, name: name}, nil
}

func (t *timeoutFS) Rename(old, new string) error {
	return t.change(old, func() error { return t.FS.Rename(old, new) }, nil)
}

func (t *timeoutFS) Remove(name string) error {
	return t.change(name, func() error { return t.FS.Remove(name) }, nil)
}

type timeoutFile struct {
	File
	disk *timeoutFS
	name string
}

// maxCopyBytes is the most that is copied and written at once. It limits the memory of the copies,
// and keeps a large write to a slow disk within the timeout.
const maxCopyBytes = 1 << 20

var copies = sync.Pool{New: func() any { return new([]byte) }}

// WriteAt writes a copy of p, because the caller may reuse p while a write is overdue.
func (f *timeoutFile) WriteAt(p []byte, off int64) (written int, err error) {
	buf := copies.Get().(*[]byte)
	for part := range slices.Chunk(p, maxCopyBytes) {
		*buf = append((*buf)[:0], part...)
		at := off + int64(written)
		write := func() error {
			_, err := f.File.WriteAt(*buf, at)
			return err
		}

		if err := f.disk.change(f.name, write, nil); err != nil {
			return written, err // buf may still be in use
		}
		written += len(part)
	}

	copies.Put(buf)
	return written, nil
}
