package fetch

import (
	"testing"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Targets that announce megabytes and then hang must not use that memory.
func TestAnnouncedLengthUsesNoMemory(t *testing.T) {
	var p Buffers
	f := func(kind string, b []byte, want bool) {
		t.Helper()
		if got := isResident(t, b[3<<20:cap(b)]); got != want {
			t.Errorf("the end of a buffer that is %s takes memory: %t; want %t", kind, got, want)
		}
		p.Put(b)
	}
	f("asked for", p.Get(LargeBytes), true)
	f("grown", p.Grow(append(p.Get(0), "HTTP/1.1 200 OK"...), LargeBytes), false)
}

// isResident reports whether the first aligned page of b is in memory.
func isResident(t *testing.T, b []byte) bool {
	t.Helper()
	const page = 1 << 16 // at least
	at := (uintptr(unsafe.Pointer(unsafe.SliceData(b))) + page - 1) &^ (page - 1)
	residency := make([]byte, 16)
	_, _, errno := unix.Syscall(unix.SYS_MINCORE, at, page, uintptr(unsafe.Pointer(&residency[0])))
	if errno != 0 {
		t.Skip(errno)
	}
	return residency[0]&1 == 1
}
