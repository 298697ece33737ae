package main

import (
	"context"
	"math"
	"runtime"
	"sync"
	"syscall"
	"time"
)

// Go hands every goroutine that becomes ready to an idle processor, if there is
// one, and wakes a thread for it. A collector that works for a few
// milliseconds and sleeps again has its caches on the wrong core then: on two
// processors the same scrapes cost half as much again as on one. So the
// scheduler has only as many as the load needs.
const (
	loadCheckInterval = 2 * time.Second
	lowLoadChecks     = 5    // as many in a row before there are fewer processors
	maxUtilisation    = 0.7  // of the processors in use: all that there are, at once
	targetUtilisation = 0.45 // of the processors in use, when there are fewer
)

// procsPolicy decides how many processors the scheduler uses. It begins with all.
type procsPolicy struct {
	limit, current int
	lowChecks      int // looks in a row at which fewer would have done
}

// chooseCount returns how many processors are to be used after a time in which busy
// of them were.
func (p *procsPolicy) chooseCount(busy float64) int {
	want := max(1, min(int(math.Ceil(busy/targetUtilisation)), p.limit))
	switch {
	case busy > maxUtilisation*float64(p.current):
		p.current, p.lowChecks = p.limit, 0
	case want >= p.current:
		p.lowChecks = 0
	default:
		if p.lowChecks++; p.lowChecks == lowLoadChecks {
			p.current, p.lowChecks = want, 0
		}
	}
	return p.current
}

// A procsTuner has the scheduler do what processors decides. The zero throttle
// leaves it alone until follow is called.
type procsTuner struct {
	mu sync.Mutex
	procsPolicy
}

// run has the scheduler use as many processors as there is work for, until
// ctx is done, unless GOMAXPROCS is set.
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
	used, at := processorTime(), time.Now()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		u, now := processorTime(), time.Now()
		t.adaptToLoad(float64(u-used) / float64(now.Sub(at)))
		used, at = u, now
	}
}

// adaptToLoad has the scheduler follow a load that kept busy processors busy.
func (t *procsTuner) adaptToLoad(busy float64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	switch before := t.current; {
	case t.chooseCount(busy) == before:
	case t.current < t.limit:
		runtime.GOMAXPROCS(t.current)
	default:
		t.useAllLocked()
	}
}

// useAll has the scheduler use all processors for the next seconds at least. It
// is for the time in which a configuration is loaded: that is work, and
// components ask how many processors there are and keep to the answer.
func (t *procsTuner) useAll() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.lowChecks = 0
	if t.current < t.limit {
		t.useAllLocked()
	}
}

// useAllLocked has the scheduler use all processors. What the container may use
// can have changed meanwhile. It needs mu.
func (t *procsTuner) useAllLocked() {
	runtime.SetDefaultGOMAXPROCS()
	t.limit = runtime.GOMAXPROCS(0)
	t.current = t.limit
}

// processorTime returns the time that all processors have spent for this
// process, 0 if it cannot be found out.
func processorTime() time.Duration {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		return 0
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}
