//go:build unix

package writer

import (
	"math"
	"syscall"
)

// readFileLimit returns the number of files that the process may open.
func readFileLimit() uint64 {
	var limit syscall.Rlimit
	err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit)
	if err != nil {
		return math.MaxUint64
	}
	return uint64(limit.Cur)
}
