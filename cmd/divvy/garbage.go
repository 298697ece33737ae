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
	weighEvery = 10 * time.Second
	dearShare  = 0.25 // of the time, for collecting with thriftyPercent: too much
	cheapShare = 0.04 // with fastPercent: thriftyPercent will do
	leastWork  = 0.05 // processors: with less, memory counts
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
	look := time.NewTicker(weighEvery)
	defer look.Stop()
	percent, applied := thriftyPercent, thriftyPercent
	work, garbage := collectorTime()
	for counted := 0; ; {
		peers, changed := watchPeers()
		if peers > counted*3/2 { // most messages come with the join
			counted = peers
			debug.SetGCPercent(raisePercent(applied, peers, readLiveHeap()))
		}
		select {
		case <-ctx.Done():
			return
		case <-changed:
			continue
		case <-look.C:
		}
		w, g := collectorTime()
		spent := w - work + g - garbage
		busy := spent / weighEvery.Seconds()
		percent = nextPercent(percent, busy, (g-garbage)/max(spent, 1e-9))
		live := readLiveHeap()
		next := limitPercent(percent, busy, live)
		debug.SetGCPercent(raisePercent(next, peers, live))
		if next == restPercent && applied != restPercent { // a burst has ended, whose garbage could stay for minutes
			debug.FreeOSMemory()
			w, g = collectorTime()
		}
		applied = next
		work, garbage = w, g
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

func readLiveHeap() uint64 {
	s := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	metrics.Read(s)
	return s[0].Value.Uint64()
}
