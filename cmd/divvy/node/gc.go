package node

import (
	"context"
	"runtime/debug"
	"runtime/metrics"
	"time"
)

// GC percentages, as in GOGC. With scrapes, the live heap is small and has few pointers, so
// collection is cheap: 20 instead of Go's 100 costs 5 % of the CPU time under load and saves a
// third of the memory. When decoding OpenTelemetry requests, it would cost half of the CPU time.
const (
	lowMemoryPercent = 20
	lowCPUPercent    = 100

	// A large heap of a quiet process consists of labels of targets, which are cheap to mark.
	idlePercent = 6
	quietCores  = 0.1
	largeHeap   = 128 << 20

	// Messages between nodes create garbage, and with a small heap its collection would be most of
	// their cost. So each peer raises the garbage allowance.
	garbagePerPeer = 512 << 10
	maxPeerGarbage = 24 << 20
	maxPeerPercent = 300
)

const (
	allocCheckInterval = 2 * time.Second
	cpuCheckInterval   = 10 * time.Second
	releaseInterval    = time.Minute
	startPeriod        = 20 * time.Second // bursts in this period do not count as regular
	highGCShare        = 0.25             // GC share of the CPU time above which lowCPUPercent applies
	lowGCShare         = 0.04             // GC share below which lowMemoryPercent applies
	minBusyCores       = 0.05             // below this load, memory matters more than CPU
)

// nextPercent returns the GC percentage after a period in which the process used busy cores and
// spent the given share of that time on GC.
func nextPercent(current int, busy, share float64) int {
	switch {
	case busy < minBusyCores, share < lowGCShare:
		return lowMemoryPercent
	case share > highGCShare:
		return lowCPUPercent
	}
	return current
}

// limitPercent lowers the result of nextPercent for a quiet process with a large live heap.
func limitPercent(percent int, busy float64, live uint64) int {
	if busy < quietCores && live >= largeHeap {
		return idlePercent
	}
	return percent
}

// addExcess returns the allocated bytes beyond the rate at which idlePercent means one collection
// in ten seconds. excess is the result of the previous check. It is carried for up to a minute, so
// the pauses between regular bursts do not count as idle.
func addExcess(excess, allocated, live uint64) uint64 {
	allowed := live * idlePercent / 100 / uint64(10*time.Second/allocCheckInterval)
	return min(max(excess+allocated, allowed)-allowed, allowed*uint64(time.Minute/allocCheckInterval))
}

// raisePercent raises the result of limitPercent according to the number of peers and live bytes.
func raisePercent(percent, peers int, live uint64) int {
	garbage := uint64(min(peers*garbagePerPeer, maxPeerGarbage))
	return max(percent, int(min(100*garbage/max(live, 1), maxPeerPercent)))
}

// SetInitialGCPercent applies lowMemoryPercent unless GOGC is set.
func SetInitialGCPercent(env func(string) string) {
	if env("GOGC") == "" {
		debug.SetGCPercent(lowMemoryPercent)
	}
}

// tuneGC adjusts the GC percentage until ctx is done, unless GOGC is set. watchPeers returns the
// number of peers, and a channel that is closed when that may have changed.
func tuneGC(ctx context.Context, env func(string) string, watchPeers func() (int, <-chan struct{})) {
	if env("GOGC") != "" {
		return
	}

	check := time.NewTicker(allocCheckInterval)
	defer check.Stop()

	t := gcTuner{
		started:    time.Now(),
		cpuChecked: time.Now(),
		busy:       quietCores,
		byTime:     lowMemoryPercent,
		byHeap:     lowMemoryPercent,
		applied:    lowMemoryPercent,
	}
	t.userSeconds, t.gcSeconds = readCPUSeconds()

	counted := 0
	for {
		peers, changed := watchPeers()
		if peers > counted*3/2 { // most messages come with the join
			counted = peers
			t.applyPercent(peers)
		}

		select {
		case <-ctx.Done():
			return
		case <-changed:
		case now := <-check.C:
			t.choosePercent(now)
			t.applyPercent(peers)
			t.releaseMemory(now)
		}
	}
}

// A gcTuner holds the readings and decisions of tuneGC.
type gcTuner struct {
	started, cpuChecked, released time.Time
	userSeconds, gcSeconds        float64 // from readCPUSeconds, at cpuChecked
	busy                          float64 // cores used in the period before cpuChecked
	allocated                     uint64  // until the last check
	excess                        uint64  // see addExcess
	kept                          uint64  // live bytes after the last release
	hadBurst                      bool    // byHeap was above idlePercent since the last release

	byTime, byHeap, applied int // the percentage chosen by CPU time, then adjusted for the heap, then for the peers
}

func (t *gcTuner) choosePercent(now time.Time) {
	if elapsed := now.Sub(t.cpuChecked); elapsed > cpuCheckInterval-allocCheckInterval/2 {
		user, gc := readCPUSeconds()
		spent := user - t.userSeconds + gc - t.gcSeconds
		t.busy = spent / elapsed.Seconds()
		t.byTime = nextPercent(t.byTime, t.busy, (gc-t.gcSeconds)/max(spent, 1e-9))
		t.cpuChecked = now
		t.userSeconds = user
		t.gcSeconds = gc
	}

	live := readLiveHeap()
	allocated := readRuntimeBytes("/gc/heap/allocs:bytes")
	if now.Sub(t.started) < startPeriod {
		t.excess = 0
	}
	t.excess = addExcess(t.excess, allocated-t.allocated, live)
	t.allocated = allocated

	t.byHeap = limitPercent(t.byTime, t.busy, live)
	if t.excess == 0 {
		t.byHeap = idlePercent
	}
	if t.byHeap != idlePercent {
		t.hadBurst = true
	}
}

func (t *gcTuner) applyPercent(peers int) {
	if percent := raisePercent(t.byHeap, peers, readLiveHeap()); percent != t.applied {
		t.applied = percent
		debug.SetGCPercent(percent)
	}
}

// releaseMemory returns the garbage of a burst to the system; the runtime would keep it for minutes.
func (t *gcTuner) releaseMemory(now time.Time) {
	isDue := now.Sub(t.released) >= releaseInterval || readLiveHeap() > t.kept+t.kept/4 // as during the start
	isIdle := t.byHeap == idlePercent && t.applied < lowMemoryPercent
	if !isDue || !isIdle || !t.hadBurst {
		return
	}

	debug.FreeOSMemory()
	t.hadBurst = false
	t.released = now
	t.kept = readLiveHeap()

	// The release is a collection itself, and must not count in the next CPU check.
	t.userSeconds, t.gcSeconds = readCPUSeconds()
	t.cpuChecked = now
}

// readCPUSeconds returns the CPU time of user code and of the garbage collector. The latter
// includes idle-time GC, which does most of the work if divvy has one processor.
func readCPUSeconds() (user, gc float64) {
	s := []metrics.Sample{{Name: "/cpu/classes/user:cpu-seconds"}, {Name: "/cpu/classes/gc/total:cpu-seconds"}}
	metrics.Read(s)
	return s[0].Value.Float64(), s[1].Value.Float64()
}

func readLiveHeap() uint64 { return readRuntimeBytes("/gc/heap/live:bytes") }

func readRuntimeBytes(name string) uint64 {
	s := []metrics.Sample{{Name: name}}
	metrics.Read(s)
	return s[0].Value.Uint64()
}
