package main

import (
	"context"
	"runtime/debug"
	"runtime/metrics"
	"time"
)

// How much garbage may pile up before it is collected, as a part of what lives, in
// percent. With scrapes what lives is small and has few pointers, so collecting is cheap:
// 20 instead of Go's 100 costs 5 % of the processor time under load and saves a third of
// the memory. Where requests of OpenTelemetry are decoded, it would be half of the time.
const (
	thriftyPercent = 20
	fastPercent    = 100

	// A large heap of a quiet process consists of labels of targets, which are cheap to mark.
	restPercent = 6
	quietWork   = 0.1 // processors
	largeHeap   = 128 << 20

	// Messages between nodes make garbage, and with a small heap most of their cost would be its
	// collection. So each peer raises the garbage that may pile up.
	garbagePerPeer = 512 << 10
	maxPeerGarbage = 24 << 20
	maxPeerPercent = 300
)

const (
	checkEvery   = 2 * time.Second  // the rate of allocations
	weighEvery   = 10 * time.Second // the CPU time
	releaseEvery = time.Minute
	startPeriod  = 20 * time.Second // bursts in this period do not count as regular
	dearShare    = 0.25             // of the time, for collecting with thriftyPercent: too much
	cheapShare   = 0.04             // with fastPercent: thriftyPercent will do
	leastWork    = 0.05             // processors: with less, memory counts
)

// nextPercent returns how much garbage may pile up after a time in which the program kept
// so many processors busy, and the collector took a share of that.
func nextPercent(now int, busy, share float64) int {
	switch {
	case busy < leastWork, share < cheapShare:
		return thriftyPercent
	case share > dearShare:
		return fastPercent
	}
	return now
}

// limitPercent lowers the result of nextPercent for a quiet process with so many live bytes.
func limitPercent(percent int, busy float64, live uint64) int {
	if busy < quietWork && live >= largeHeap {
		return restPercent
	}
	return percent
}

// addExcess returns the allocated bytes beyond the rate at which restPercent means one collection
// in ten seconds. excess is the result of the previous check. It is carried for up to a minute, so
// the pauses between regular bursts do not count as rest.
func addExcess(excess, allocated, live uint64) uint64 {
	allowed := live * restPercent / 100 / uint64(10*time.Second/checkEvery)
	return min(max(excess+allocated, allowed)-allowed, allowed*uint64(time.Minute/checkEvery))
}

// raisePercent raises the result of limitPercent for a node with so many peers and live bytes.
func raisePercent(percent, peers int, live uint64) int {
	garbage := uint64(min(peers*garbagePerPeer, maxPeerGarbage))
	return max(percent, int(min(100*garbage/max(live, 1), maxPeerPercent)))
}

// collectGarbage sets thriftyPercent unless GOGC says otherwise.
func collectGarbage(env func(string) string) {
	if env("GOGC") == "" {
		debug.SetGCPercent(thriftyPercent)
	}
}

// weighGarbage has the collector follow nextPercent until ctx is done, unless GOGC is set.
// watchPeers returns the number of peers, and a channel that is closed when that may have changed.
func weighGarbage(ctx context.Context, env func(string) string, watchPeers func() (int, <-chan struct{})) {
	if env("GOGC") != "" {
		return
	}
	check := time.NewTicker(checkEvery)
	defer check.Stop()
	t := garbageTuner{started: time.Now(), weighed: time.Now(), byTime: thriftyPercent, own: thriftyPercent, applied: thriftyPercent, busy: quietWork}
	t.work, t.garbage = collectorTime()
	for counted := 0; ; {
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

// A garbageTuner has the readings and decisions of weighGarbage.
type garbageTuner struct {
	started, weighed, released time.Time
	work, garbage              float64 // of collectorTime, when it was weighed
	busy                       float64 // processors until then
	allocated                  uint64  // until the last check
	excess                     uint64  // see addExcess
	kept                       uint64  // live bytes after the last release
	hadBurst                   bool    // own was above restPercent since the last release

	byTime, own, applied int // the percent by CPU time, also by the heap, and also by the peers
}

func (t *garbageTuner) choosePercent(now time.Time) {
	if elapsed := now.Sub(t.weighed); elapsed > weighEvery-checkEvery/2 {
		work, garbage := collectorTime()
		spent := work - t.work + garbage - t.garbage
		t.busy = spent / elapsed.Seconds()
		t.byTime = nextPercent(t.byTime, t.busy, (garbage-t.garbage)/max(spent, 1e-9))
		t.weighed, t.work, t.garbage = now, work, garbage
	}
	live, allocated := readLiveHeap(), readRuntimeBytes("/gc/heap/allocs:bytes")
	if now.Sub(t.started) < startPeriod {
		t.excess = 0
	}
	t.own, t.excess = limitPercent(t.byTime, t.busy, live), addExcess(t.excess, allocated-t.allocated, live)
	if t.excess == 0 {
		t.own = restPercent
	}
	t.allocated, t.hadBurst = allocated, t.hadBurst || t.own != restPercent
}

func (t *garbageTuner) applyPercent(peers int) {
	if percent := raisePercent(t.own, peers, readLiveHeap()); percent != t.applied {
		t.applied = percent
		debug.SetGCPercent(percent)
	}
}

// releaseMemory returns the garbage of a burst to the system; the runtime would keep it for minutes.
func (t *garbageTuner) releaseMemory(now time.Time) {
	isDue := now.Sub(t.released) >= releaseEvery || readLiveHeap() > t.kept+t.kept/4 // as during the start
	if isDue && t.hadBurst && t.own == restPercent && t.applied < thriftyPercent {
		debug.FreeOSMemory()
		t.work, t.garbage = collectorTime()
		t.hadBurst, t.released, t.weighed, t.kept = false, now, now, readLiveHeap()
	}
}

// collectorTime returns the seconds that the program has worked, and those that went into
// collecting garbage, also on processors that had nothing else to do: where divvy has one
// processor, most of it is done there.
func collectorTime() (work, garbage float64) {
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
