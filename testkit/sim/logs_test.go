package sim

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/cluster/member/roster"
	"github.com/divvy-collector/divvy/cluster/ownership"
)

// churnNodes starts random nodes, and stops others by calling stop.
func (w *World) churnNodes(rnd *rand.Rand, times int, stop func(*Node)) {
	for range times {
		host := nodeName(rnd.IntN(5))
		switch n := w.Node(host); {
		case n == nil || !n.alive:
			w.Start(host)
		case n.roster.Stage() == roster.Serving && w.countServing() > 1:
			stop(n)
		}
		w.Run(time.Duration(rnd.IntN(12_000)) * time.Millisecond)
	}
	w.Run(40 * time.Second)
}

// countServing returns how many nodes serve and are not about to leave.
func (w *World) countServing() (count int) {
	for _, n := range w.Alive() {
		if n.roster.Stage() == roster.Serving {
			count++
		}
	}
	return count
}

// Each line of a log arrives exactly once while nodes join and leave.
func TestPlannedChangesLoseAndDoubleNoLine(t *testing.T) {
	forEachSeed(t, 30, func(seed uint64) string {
		c := healthyConfig(seed)
		c.Loss = 0 // otherwise a new node may find no peer, and read all logs
		w := New(c)
		logs := w.ReadLogs()
		w.startCluster(3)
		w.churnNodes(rand.New(rand.NewPCG(seed, 3)), 10, (*Node).Leave)
		return logs.FindBadLine(1)
	})
}

// The successors of a killed node lose no line that the source still has. They repeat the lines
// since the last checkpoint.
func TestAKilledNodeLosesNoLine(t *testing.T) {
	forEachSeed(t, 30, func(seed uint64) string {
		c := healthyConfig(seed)
		c.Loss = 0
		w := New(c)
		logs := w.ReadLogs()
		w.startCluster(5)
		rnd := rand.New(rand.NewPCG(seed, 4))
		w.Run(time.Duration(rnd.IntN(20_000)) * time.Millisecond)
		w.Node(nodeName(rnd.IntN(5))).Kill()
		w.Run(60 * time.Second)
		again := ownership.LogCheckpointInterval + readEvery + c.Delay + lineEvery
		if n := logs.MaxDuplicates(); n > int(again/lineEvery) {
			return fmt.Sprintf("%d lines of a log are doubled", n)
		}
		return logs.FindBadLine(2)
	})
}

// Up to three nodes change within a second, so logs move again before their cursors arrive.
func TestBurstsOfChangesLoseAndDoubleNoLine(t *testing.T) {
	playSeeds(t, budget{seeds: 12, divisor: 4}, func(seed uint64) string {
		c := healthyConfig(seed)
		c.Loss = 0
		w, rnd := New(c), rand.New(rand.NewPCG(seed, 5))
		logs := w.ReadLogs()
		w.startCluster(4)
		for range 4 {
			for _, i := range rnd.Perm(6)[:3] {
				if n := w.Node(nodeName(i)); n == nil || !n.alive {
					w.Start(nodeName(i))
				} else if w.countServing() > 1 {
					n.Leave()
				}
				w.Run(time.Duration(rnd.IntN(500)) * time.Millisecond)
			}
			w.Run(20 * time.Second)
		}
		w.Run(20 * time.Second)
		return logs.FindBadLine(1)
	})
}

// Nodes know a log by different keys while new labels reach them by reloads and restarts.
func TestRolloutsOfLabelsLoseAndDoubleNoLine(t *testing.T) {
	playSeeds(t, budget{seeds: 12, divisor: 4}, func(seed uint64) string {
		c := withFetchKeys(seed)
		c.Loss, c.Interval = 0, 5*time.Second
		w := New(c)
		logs := w.ReadLogs()
		w.rollOutLabels(3 + int(seed%3))
		return logs.FindBadLine(1)
	})
}
