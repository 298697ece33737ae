package scrape

import (
	"bytes"
	"fmt"
	"math"
	"os"
	"runtime/debug"
)

// The least and the most that a body may have where the configuration sets no
// limit: an endless one must not take the process with it.
const (
	minBodyLimit = 256 << 20
	maxBodyLimit = 1 << 30
)

// defaultBodyLimit returns how many bytes a body may have without a limit: an eighth of the
// memory that the process may use, between minBodyLimit and maxBodyLimit.
func defaultBodyLimit() int64 {
	memory := min(debug.SetMemoryLimit(-1), machineMemory(os.ReadFile))
	return min(max(memory/8, minBodyLimit), maxBodyLimit)
}

// machineMemory returns the memory of the machine, or the greatest number if it is
// not known.
func machineMemory(read func(name string) ([]byte, error)) int64 {
	text, err := read("/proc/meminfo")
	if err != nil {
		return math.MaxInt64
	}
	for line := range bytes.Lines(text) {
		var kib int64
		if n, _ := fmt.Sscanf(string(line), "MemTotal: %d kB", &kib); n == 1 {
			return kib << 10
		}
	}
	return math.MaxInt64
}
