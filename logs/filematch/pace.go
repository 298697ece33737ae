package filematch

import (
	"runtime"
	"time"

	"golang.org/x/sys/unix"
)

// The delay after a scan limits the work when files are created and deleted all the time. It is
// usualFactor times the cost of the scan, but the log of a short pod exists only for about two
// seconds. So it exceeds promptDelay only if it would otherwise be below minFactor times the cost.
const (
	minDelay    = 100 * time.Millisecond
	promptDelay = 500 * time.Millisecond
	usualFactor = 50
	minFactor   = 10
)

// chooseDelay returns the delay after a scan that has used cost of CPU time. The delay ends no later
// than the next periodic scan is due.
func chooseDelay(cost, untilNext time.Duration) time.Duration {
	delay := min(usualFactor*cost, max(promptDelay, minFactor*cost))
	return max(minDelay, min(delay, untilNext))
}

// measureCPUTime calls f and returns its CPU time. Under a CPU limit, the elapsed time is many times
// as long.
func measureCPUTime(f func()) time.Duration {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()

	before := readThreadTime()
	f()
	return readThreadTime() - before
}

// readThreadTime returns the CPU time of the calling thread, or 0 if the system has no such clock.
func readThreadTime() time.Duration {
	var t unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &t); err != nil {
		return 0
	}
	return time.Duration(t.Nano())
}
