package scrape

import (
	"bytes"
	"fmt"
	"math"
	"os"
	"runtime/debug"
)

// Bounds of the body size limit that applies if none is configured. An endless body must not
// exhaust the memory of the process.
const (
	minBodyLimit = 256 << 20
	maxBodyLimit = 1 << 30
)

// defaultBodyLimit returns an eighth of the memory that the process may use, in bytes, clamped to
// minBodyLimit and maxBodyLimit.
func defaultBodyLimit() int64 {
	memory := min(debug.SetMemoryLimit(-1), machineMemory(os.ReadFile))
	return min(max(memory/8, minBodyLimit), maxBodyLimit)
}

// machineMemory returns the memory of the machine in bytes, or math.MaxInt64 if it is unknown.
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
