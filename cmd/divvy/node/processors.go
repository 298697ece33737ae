package node

import (
	"context"
	"math"
	"runtime"
	"sync"
	"syscall"
	"time"
)

// Go hands every runnable goroutine to an idle processor, if there is one, and wakes a thread for
// it. A collector that works in bursts of a few milliseconds then runs with cold CPU caches: the
// same scrapes cost 50 % more on two processors than on one. So GOMAXPROCS is only as high as the
// load needs.
const (
	loadCheckInterval = 2 * time.Second
	lowLoadChecks     = 5    // consecutive checks with low load before GOMAXPROCS is lowered
	maxUtilisation    = 0.7  // above this, all processors are enabled immediately
	targetUtilisation = 0.45 // the goal when GOMAXPROCS is lowered
)

// A procsPolicy decides how many processors the scheduler uses. It starts with all.
type procsPolicy struct {
	limit, current int
	lowChecks      int // consecutive checks at which fewer processors were enough
}

// chooseCount returns the number of processors to use after a period with a load of busy cores.
func (p *procsPolicy) chooseCount(busy float64) int {
	want := max(1, min(int(math.Ceil(busy/targetUtilisation)), p.limit))
	switch {
	case busy > maxUtilisation*float64(p.current):
		p.current = p.limit
		p.lowChecks = 0
	case want >= p.current:
		p.lowChecks = 0
	default:
		p.lowChecks++
		if p.lowChecks == lowLoadChecks {
			p.current = want
			p.lowChecks = 0
		}
	}
	return p.current
}

// A procsTuner sets GOMAXPROCS according to its procsPolicy. The zero value has no effect until run
// is called.
type procsTuner struct {
	mu sync.Mutex
	procsPolicy
}

// run adapts GOMAXPROCS to the load until ctx is done, unless the environment sets it.
func (t *procsTuner) run(ctx context.Context, env func(string) string) {
	if runtime.GOMAXPROCS(0) == 1 || env("GOMAXPROCS") != "" {
		return
	}

	t.mu.Lock()
	t.limit = runtime.GOMAXPROCS(0)
	t.current = t.limit
	t.mu.Unlock()

	ticker := time.NewTicker(loadCheckInterval)
	defer ticker.Stop()

	lastUsed := processorTime()
	lastCheck := time.Now()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}

		used := processorTime()
		now := time.Now()
		t.adaptToLoad(float64(used-lastUsed) / float64(now.Sub(lastCheck)))
		lastUsed = used
		lastCheck = now
	}
}

// adaptToLoad sets GOMAXPROCS for a load of busy cores.
func (t *procsTuner) adaptToLoad(busy float64) {
	t.mu.Lock()
	defer t.mu.Unlock()

	before := t.current
	count := t.chooseCount(busy)
	switch {
	case count == before:
	case count < t.limit:
		runtime.GOMAXPROCS(count)
	default:
		t.useAllLocked()
	}
}

// useAll enables all processors for at least the next few seconds. A reload calls it, because
// loading is CPU-intensive and components size themselves by GOMAXPROCS when they are created.
func (t *procsTuner) useAll() {
	t.mu.Lock()
	defer t.mu.Unlock()

	t.lowChecks = 0
	if t.current < t.limit {
		t.useAllLocked()
	}
}

// useAllLocked enables all processors. The container's CPU limit may have changed in the meantime.
// The caller must hold mu.
func (t *procsTuner) useAllLocked() {
	runtime.SetDefaultGOMAXPROCS()
	t.limit = runtime.GOMAXPROCS(0)
	t.current = t.limit
}

// processorTime returns the CPU time of this process, or 0 if it is unavailable.
func processorTime() time.Duration {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		return 0
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}
