package main

import (
	"fmt"

	"golang.org/x/sys/unix"
)

// readCPUSeconds returns the user and system time of a process, including exited threads. It reads
// the CPU clock, which counts nanoseconds, whereas /proc/PID/stat counts hundredths of a second.
func readCPUSeconds(pid int) (float64, error) {
	var ts unix.Timespec
	if err := unix.ClockGettime(int32(^pid<<3|2), &ts); err != nil {
		return 0, fmt.Errorf("read CPU time: %w", err)
	}
	return float64(ts.Nano()) / 1e9, nil
}
