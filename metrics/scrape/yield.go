package scrape

import (
	"sync/atomic"
	"time"
)

const (
	lateScrape = time.Second // since its slot; suggests a shortage of CPU time

	// A step is a tenth of the work, so that a busy core is hardly idle. The runtime sleeps for at least 1 ms.
	minYieldWork = 10 * time.Millisecond
	maxYieldStep = 20 * time.Millisecond // leaves time to use a CPU quota, whose period is 100 ms

	// maxYieldFactor leaves scrapes a ninth of the time. Sending a backlog needs most of the rest.
	maxYieldFactor = 8
)

// A yielder lets other goroutines run after late scrapes. Otherwise a node that is short of CPU time would
// scrape more than it can deliver, and its peers would wait for that backlog. It is safe for concurrent use.
type yielder struct{ work atomic.Int64 } // nanoseconds since the last yield

// yieldAfter records the work for a late scrape. After enough of it, it sleeps in steps until one ends on time.
func (y *yielder) yieldAfter(work time.Duration, sleep func(time.Duration)) {
	if y.work.Add(int64(work)) < int64(minYieldWork) {
		return
	}

	work = time.Duration(y.work.Swap(0))
	step := min(work/10, maxYieldStep)
	end := time.Now().Add(maxYieldFactor * work)
	for start := time.Now(); start.Before(end); start = time.Now() {
		sleep(step)
		if isIdle := time.Since(start) < step+minYieldWork/2; isIdle {
			return
		}
	}
}
