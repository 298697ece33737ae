//go:build !linux

package main

import "errors"

// readCPUSeconds is supported only on Linux.
func readCPUSeconds(int) (float64, error) {
	return 0, errors.New("read CPU time: only Linux has such a clock")
}
