package vfs

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"
	"sync"
	"syscall"
)

// Mem is an in-memory disk for tests. It is safe for concurrent use. Crash and PowerCut return its
// state after a failure.
type Mem struct {
	mu        sync.Mutex
	intercept func(Op) error
	dirs      map[string]bool
	names     map[string]*inode // as the process sees them
	durable   map[string]*inode // as of the last SyncDir
	locks     map[*inode]bool   // the locked files
	open      int               // files that are not closed
}

// inode is the content of a file.
type inode struct {
	data   []byte // as written
	synced []byte // as of the last Sync
}

// NewMem returns an empty disk.
func NewMem() *Mem {
	return &Mem{
		dirs:    map[string]bool{".": true, "/": true},
		names:   map[string]*inode{},
		durable: map[string]*inode{},
		locks:   map[*inode]bool{},
	}
}

// Intercept sets a function that is called before each operation. If f returns an error, the
// operation fails with it and is not performed; see Short. f must not use the Mem.
func (m *Mem) Intercept(f func(Op) error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.intercept = f
}

// startOp locks m.mu and calls the intercept. The caller must unlock m.mu.
func (m *Mem) startOp(op Op) error {
	m.mu.Lock()
	if m.intercept == nil {
		return nil
	}
	return wrapPathError(op, m.intercept(op))
}

// wrapPathError adds the operation and file name to an error, as package os does.
func wrapPathError(op Op, err error) error {
	if err == nil {
		return nil
	}
	return &fs.PathError{Op: op.Kind.String(), Path: op.Name, Err: err}
}

// findInode returns the file of op. The caller must hold m.mu.
func (m *Mem) findInode(op Op) (*inode, error) {
	if f := m.names[op.Name]; f != nil {
		return f, nil
	}
	return nil, wrapPathError(op, fs.ErrNotExist)
}

// MkdirAll creates dir and its parents.
func (m *Mem) MkdirAll(dir string) error {
	dir = path.Clean(dir)
	err := m.startOp(Op{Kind: Mkdir, Name: dir})
	defer m.mu.Unlock()
	if err != nil {
		return err
	}

	for ; !m.dirs[dir]; dir = path.Dir(dir) {
		if m.names[dir] != nil {
			return wrapPathError(Op{Kind: Mkdir, Name: dir}, syscall.ENOTDIR)
		}
		m.dirs[dir] = true
	}
	return nil
}

// List returns the names of the files in dir, sorted.
func (m *Mem) List(dir string) ([]string, error) {
	op := Op{Kind: List, Name: path.Clean(dir)}
	err := m.startOp(op)
	defer m.mu.Unlock()
	if err != nil {
		return nil, err
	}
	if !m.dirs[op.Name] {
		return nil, wrapPathError(op, fs.ErrNotExist)
	}

	var names []string
	for name := range m.names {
		if path.Dir(name) == op.Name {
			names = append(names, path.Base(name))
		}
	}
	slices.Sort(names)
	return names, nil
}

// Open opens an existing file for reading.
func (m *Mem) Open(name string) (File, error) {
	op := Op{Kind: Open, Name: path.Clean(name)}
	err := m.startOp(op)
	defer m.mu.Unlock()
	if err != nil {
		return nil, err
	}

	f, err := m.findInode(op)
	if err != nil {
		return nil, err
	}
	m.open++
	return &memFile{m: m, node: f, name: op.Name, readOnly: true}, nil
}

// Create opens a file for reading and writing, creating it if necessary.
func (m *Mem) Create(name string, exclusive bool) (File, error) {
	op := Op{Kind: Create, Name: path.Clean(name)}
	err := m.startOp(op)
	defer m.mu.Unlock()

	f := m.names[op.Name]
	switch {
	case err != nil:
		return nil, err
	case f != nil && exclusive, m.dirs[op.Name]:
		return nil, wrapPathError(op, fs.ErrExist)
	case !m.dirs[path.Dir(op.Name)]:
		return nil, wrapPathError(op, fs.ErrNotExist)
	case f == nil:
		f = &inode{}
		m.names[op.Name] = f
	}

	m.open++
	return &memFile{m: m, node: f, name: op.Name}, nil
}

// Rename renames a file, replacing any file with the new name.
func (m *Mem) Rename(old, new string) error {
	op := Op{Kind: Rename, Name: path.Clean(old), To: path.Clean(new)}
	err := m.startOp(op)
	defer m.mu.Unlock()
	if err != nil {
		return err
	}

	f, err := m.findInode(op)
	if err != nil {
		return err
	}
	delete(m.names, op.Name)
	m.names[op.To] = f
	return nil
}

// Remove deletes a file.
func (m *Mem) Remove(name string) error {
	op := Op{Kind: Remove, Name: path.Clean(name)}
	err := m.startOp(op)
	defer m.mu.Unlock()
	if err != nil {
		return err
	}

	if _, err := m.findInode(op); err != nil {
		return err
	}
	delete(m.names, op.Name)
	return nil
}

// SyncDir makes the names in dir survive PowerCut.
func (m *Mem) SyncDir(dir string) error {
	op := Op{Kind: SyncDir, Name: path.Clean(dir)}
	err := m.startOp(op)
	defer m.mu.Unlock()
	if err != nil {
		return err
	}

	in := func(name string, _ *inode) bool { return path.Dir(name) == op.Name }
	maps.DeleteFunc(m.durable, in)
	for name, f := range m.names {
		if in(name, f) {
			m.durable[name] = f
		}
	}
	return nil
}

// RemoveAll durably deletes dir and its contents, to simulate another process. It is not
// intercepted. Open files remain usable.
func (m *Mem) RemoveAll(dir string) {
	m.mu.Lock()
	defer m.mu.Unlock()

	dir = path.Clean(dir)
	below := func(name string) bool { return name == dir || strings.HasPrefix(name, dir+"/") }
	maps.DeleteFunc(m.dirs, func(name string, _ bool) bool { return below(name) })
	maps.DeleteFunc(m.names, func(name string, _ *inode) bool { return below(name) })
	maps.DeleteFunc(m.durable, func(name string, _ *inode) bool { return below(name) })
}

// Lock takes the lock on the file name.
func (m *Mem) Lock(name string) (Handle, error) {
	op := Op{Kind: Lock, Name: path.Clean(name)}
	err := m.startOp(op)
	defer m.mu.Unlock()
	switch {
	case err != nil:
		return nil, err
	case m.locks[m.names[op.Name]]:
		return nil, fmt.Errorf("lock %s: %w", op.Name, ErrLocked)
	case !m.dirs[path.Dir(op.Name)]:
		return nil, wrapPathError(op, fs.ErrNotExist)
	}

	if m.names[op.Name] == nil {
		m.names[op.Name] = &inode{}
	}
	node := m.names[op.Name]
	m.locks[node] = true
	return &memLock{m: m, node: node, name: op.Name}, nil
}

// memLock is a lock that is held.
type memLock struct {
	m    *Mem
	node *inode
	name string
}

// Named reports whether name refers to the locked file.
func (l *memLock) Named(name string) (bool, error) { return l.m.refersTo(name, l.node) }

func (l *memLock) Close() error {
	err := l.m.startOp(Op{Kind: Unlock, Name: l.name})
	defer l.m.mu.Unlock()
	delete(l.m.locks, l.node)
	return err
}

// refersTo reports whether name refers to f.
func (m *Mem) refersTo(name string, f *inode) (bool, error) {
	op := Op{Kind: Named, Name: path.Clean(name)}
	err := m.startOp(op)
	defer m.mu.Unlock()
	return err == nil && m.names[op.Name] == f, err
}

// OpenFiles returns how many files the process has open.
func (m *Mem) OpenFiles() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.open
}

// memFile is an open file.
type memFile struct {
	m        *Mem
	node     *inode
	name     string
	readOnly bool
	closed   bool // guarded by m.mu
}

// startOp is like Mem.startOp, but fails if the file is closed.
func (f *memFile) startOp(op Op) error {
	op.Name = f.name
	err := f.m.startOp(op)
	if f.closed {
		return wrapPathError(op, fs.ErrClosed)
	}
	return err
}

// ReadAt implements io.ReaderAt.
func (f *memFile) ReadAt(p []byte, off int64) (int, error) {
	err := f.startOp(Op{Kind: Read, Off: off, Len: len(p)})
	defer f.m.mu.Unlock()
	if err != nil {
		return 0, err
	}

	if off >= int64(len(f.node.data)) {
		return 0, io.EOF
	}
	n := copy(p, f.node.data[off:])
	if n < len(p) {
		return n, io.EOF
	}
	return n, nil
}

// WriteAt writes all of p, or a prefix if the intercept returns a Short.
func (f *memFile) WriteAt(p []byte, off int64) (int, error) {
	op := Op{Kind: Write, Off: off, Len: len(p)}
	err := f.startOp(op)
	defer f.m.mu.Unlock()
	if err == nil && f.readOnly {
		err = wrapPathError(op, syscall.EBADF)
	}

	var short Short
	if err != nil {
		if !errors.As(err, &short) || f.closed {
			return 0, err
		}
		p = p[:min(short.N, len(p))]
	}

	if grow := off + int64(len(p)) - int64(len(f.node.data)); grow > 0 && len(p) > 0 {
		f.node.data = append(f.node.data, make([]byte, grow)...)
	}
	return copy(f.node.data[min(off, int64(len(f.node.data))):], p), err
}

// Named reports whether name refers to this file.
func (f *memFile) Named(name string) (bool, error) { return f.m.refersTo(name, f.node) }

// Size returns the length in bytes.
func (f *memFile) Size() (int64, error) {
	err := f.startOp(Op{Kind: Size})
	defer f.m.mu.Unlock()
	return int64(len(f.node.data)), err
}

// Sync makes the written data survive PowerCut, provided that the name does.
func (f *memFile) Sync() error {
	err := f.startOp(Op{Kind: Sync})
	defer f.m.mu.Unlock()
	if err == nil {
		f.node.synced = slices.Clone(f.node.data)
	}
	return err
}

// Close closes the file. Closing it again is an error.
func (f *memFile) Close() error {
	err := f.startOp(Op{Kind: Close})
	defer f.m.mu.Unlock()
	if !f.closed {
		f.m.open--
	}
	f.closed = true
	return err
}
