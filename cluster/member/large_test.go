package member

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/cluster/member/roster"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/testkit/testenv"
)

func TestTicksOfAllNodesCoincideBetweenScrapes(t *testing.T) {
	f := func(nowMillis int64, period, want time.Duration) {
		t.Helper()
		if got := untilTick(time.UnixMilli(nowMillis), period); got != want*time.Millisecond {
			t.Errorf("at %d ms, every %s: %s", nowMillis, period, got)
		}
	}
	f(1000, pulseInterval, 125)
	f(1125, pulseInterval, 500)
	f(1300, pulseInterval, 325)
	f(1300, tickInterval, 75)
}

func TestWatchersKnowAChecksumWhileTheLifelineIsIntact(t *testing.T) {
	inBubble(t, func(b *bubble) {
		watcher, publisher := b.start("node-0", nil), b.start("node-1", nil)
		b.awaitConverged(time.Minute, "both serve", 2, watcher, publisher)
		for _, want := range []uint64{0, 7, 9} {
			publisher.PublishChecksum(want)
			b.advanceTime(time.Second)
			if watcher.LookUpChecksum("node-1") != want {
				t.Errorf("the checksum is %d, want %d", watcher.LookUpChecksum("node-1"), want)
			}
		}
		b.net.Cut(func(_, _ string) bool { return true })
		b.advanceTime(2 * time.Second)
		if watcher.LookUpChecksum("node-1") != 0 {
			t.Error("a silent peer still has a checksum")
		}
	})
}

// A node may contact one address at a time, and only one of six is not yet in the cluster.
func TestRejoinContactsOnlyUnknownPeers(t *testing.T) {
	inBubble(t, func(b *bubble) {
		var addrs []string
		for i := range 5 {
			addrs = append(addrs, b.start(fmt.Sprint("node-", i), nil).addr)
		}
		const unknown = "10.0.0.99:80"
		var dials atomic.Int32
		b.start("node-5", func(c *Config) {
			withPeers(append(addrs, unknown)...)(c)
			dial := c.Dial
			c.Rejoin = 10 * time.Second
			c.MaxPeers = 1
			c.Dial = func(ctx context.Context, network, addr string) (net.Conn, error) {
				if addr == unknown {
					dials.Add(1)
				}
				return dial(ctx, network, addr)
			}
		})
		b.awaitConverged(time.Minute, "all serve", 6, b.listNodes()...)
		for round := range 6 {
			dials.Store(0)
			b.advanceTime(15 * time.Second)
			if dials.Load() == 0 {
				t.Fatalf("round %d has not tried the unknown address", round)
			}
		}
	})
}

// A large cluster gossips no states for Alloy until a node of Alloy joins it.
func TestAlloyLearnsTheStatesOfALargeCluster(t *testing.T) {
	if testing.Short() {
		t.Skip("half a minute")
	}
	bin, size := buildCkitNode(t), testenv.Pick(18, 30)
	ours := []*testNode{startNode(t, "n0")}
	for i := 1; i < size; i++ {
		ours = append(ours, startNode(t, fmt.Sprint("n", i), ours[0].addr))
	}
	waitUntil(t, time.Minute, "all serve", agreeOnSize(size, ours...))
	random, keys := rand.New(rand.NewPCG(1, 2)), make([]owner.Key, 500)
	for i := range keys {
		keys[i] = owner.Key(random.Uint64())
	}
	alloy := []*ckitNode{startCkitNode(t, bin, "x", ours[0].addr)}
	t.Log(waitUntil(t, 2*time.Minute, "all agree", func() bool { return diffOwners(size+1, keys, ours, alloy) == "" }))
}

func TestReportedSkewsDoNotGrowWithTheCluster(t *testing.T) {
	f := func(peers, want int) {
		t.Helper()
		now := time.Unix(1000, 0)
		r := roster.New(roster.Config{Name: "self", Instance: 1})
		for i := range peers {
			e := roster.Entry{Name: fmt.Sprint("node-", i), Instance: 2}
			r.Learn(now, e)
			r.Compare(now, e.Name, roster.Pulse{Instance: e.Instance, Clock: now}, 0)
		}
		r.Tick(now)

		if got := len(listReportedSkews(r, now)); got != want {
			t.Errorf("%d peers: %d skews, want %d", peers, got, want)
		}
	}
	f(50, 50)
	f(1000, 13)
}
