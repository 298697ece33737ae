package fetch

import (
	"fmt"

	"golang.org/x/sys/unix"
)

// mapBytes maps size bytes of anonymous memory. If populate is set, all pages are faulted in at
// once instead of on first write.
func mapBytes(size int, populate bool) ([]byte, error) {
	flags := unix.MAP_PRIVATE | unix.MAP_ANONYMOUS
	if populate {
		flags |= unix.MAP_POPULATE
	}

	b, err := unix.Mmap(-1, 0, size, unix.PROT_READ|unix.PROT_WRITE, flags)
	if err != nil {
		return nil, fmt.Errorf("map %d bytes: %w", size, err)
	}
	return b, nil
}

func unmapBytes(b []byte) { _ = unix.Munmap(b) }
