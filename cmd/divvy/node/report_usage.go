package node

import (
	"os"
	"sync"
	"time"

	"github.com/prometheus/procfs"
)

// usedMemory returns the anonymous resident memory of this process in bytes, or 0 if it is
// unavailable. It excludes file pages, which the kernel can reclaim.
func usedMemory() int64 {
	proc, err := procfs.NewProc(os.Getpid())
	if err != nil {
		return 0
	}
	s, err := proc.NewStatus()
	if err != nil {
		return 0
	}
	return int64(s.RssAnon)
}

// A usageMeter measures the CPU and memory usage of this process. It is safe for concurrent use.
type usageMeter struct {
	mu    sync.Mutex
	at    time.Time // of the last reading; zero: there was none
	total float64   // CPU seconds until then
	rate  float64   // cores between the last two readings
}

// minUsageWindow is the shortest time over which CPU is measured: the kernel counts in
// hundredths of a second.
const minUsageWindow = 500 * time.Millisecond

// read returns the cores used since the previous reading, or since the start, and the resident
// memory in bytes. Unavailable values are 0.
func (u *usageMeter) read(now time.Time) (cores float64, rss int64) {
	proc, err := procfs.NewProc(os.Getpid())
	if err != nil {
		return 0, 0
	}
	stat, err := proc.Stat()
	if err != nil {
		return 0, 0
	}

	u.mu.Lock()
	defer u.mu.Unlock()

	if u.at.IsZero() {
		if start, err := stat.StartTime(); err == nil {
			u.at = time.Unix(0, int64(start*1e9))
		}
	}
	if elapsed := now.Sub(u.at); elapsed >= minUsageWindow {
		u.rate = (stat.CPUTime() - u.total) / elapsed.Seconds()
		u.at = now
		u.total = stat.CPUTime()
	}
	return u.rate, int64(stat.ResidentMemory())
}
