//go:build !linux

package node

// LimitMemory returns 0: container limits are detected only on Linux.
func LimitMemory() int64 { return 0 }

// containerMemory returns 0, which means no limit.
func containerMemory() int64 { return 0 }
