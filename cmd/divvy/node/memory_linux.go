package node

import (
	"math"
	"os"
	"runtime/debug"
	"strconv"
	"strings"
)

// LimitMemory sets the soft memory limit to 90 % of the container's limit, or to the fraction in
// AUTOMEMLIMIT, so that the garbage collector works harder before the kernel kills the process.
// GOMEMLIMIT takes precedence. It returns the limit set, or 0.
func LimitMemory() int64 {
	share := memoryShare(os.Getenv)
	limit := int64(share * float64(containerMemory()))
	if limit > 0 {
		debug.SetMemoryLimit(limit)
	}
	return limit
}

// containerMemory returns how many bytes the container may use; 0: there is no limit.
func containerMemory() int64 { return cgroupLimit(os.ReadFile) }

// memoryShare returns the fraction of the container's memory that the environment allows; 0 means
// no limit.
func memoryShare(env func(string) string) float64 {
	if env("GOMEMLIMIT") != "" {
		return 0
	}

	switch text := env("AUTOMEMLIMIT"); text {
	case "":
		return 0.9
	case "off":
		return 0
	default:
		share, err := strconv.ParseFloat(text, 64)
		if err != nil || share < 0 || share > 1 {
			return 0.9
		}
		return share
	}
}

// cgroupLimit returns the smallest memory limit of this process's cgroup and its ancestors, or 0 if
// there is none.
func cgroupLimit(read func(name string) ([]byte, error)) int64 {
	limit := int64(math.MaxInt64)
	consider := func(name, prefix string) {
		text, _ := read(name) // each version has only some of the files
		for line := range strings.Lines(string(text)) {
			number, hasPrefix := strings.CutPrefix(strings.TrimSpace(line), prefix)
			if n, err := strconv.ParseInt(number, 10, 64); hasPrefix && err == nil && n > 0 {
				limit = min(limit, n)
			}
		}
	}

	for _, dir := range listCgroups(read, "memory") {
		consider(dir+"/memory.max", "")
		consider(dir+"/memory.limit_in_bytes", "")

		// This includes ancestors that the container cannot see, such as its ECS task.
		consider(dir+"/memory.stat", "hierarchical_memory_limit ")
	}

	// Version 1 represents "no limit" as a number close to MaxInt64.
	if limit > math.MaxInt64/2 {
		return 0
	}
	return limit
}
