//go:build !linux

package node

// unmapProgramPages does nothing outside Linux.
func unmapProgramPages() error { return nil }
