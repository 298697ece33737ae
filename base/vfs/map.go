package vfs

import (
	"fmt"
	"runtime/debug"
	"syscall"
)

// A Mapper is a File that can be written without a system call.
type Mapper interface {
	// Map maps the first n bytes of the file, which must exist.
	Map(n int) (*Mapping, error)
}

// A Mapping is the start of a file, mapped into memory. Stored data survives kill -9, and after the
// file's Sync also a power cut.
type Mapping struct{ mem []byte }

func (f osFile) Map(n int) (*Mapping, error) {
	mem, err := syscall.Mmap(int(f.Fd()), 0, n, syscall.PROT_READ|syscall.PROT_WRITE, syscall.MAP_SHARED)
	if err != nil {
		return nil, fmt.Errorf("map %s: %w", f.Name(), err)
	}
	return &Mapping{mem}, nil
}

// Store writes b at off. It is an error if the file was truncated meanwhile, or its
// disk has no room for a changed copy of the page.
func (m *Mapping) Store(b []byte, off int64) (err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if fault := recover(); fault != nil {
			err = fmt.Errorf("write to mapped file: %v", fault)
		}
	}()
	copy(m.mem[off:], b)
	return nil
}

// Close unmaps the memory.
func (m *Mapping) Close() error { return syscall.Munmap(m.mem) }
