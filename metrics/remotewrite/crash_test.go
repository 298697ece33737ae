package remotewrite

import (
	"errors"
	"math/rand/v2"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/divvy-collector/divvy/base/vfs"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/testkit/testenv"
)

// A crashPoint allows a number of disk changes and part of one more, then fails all further ones.
type crashPoint struct {
	left atomic.Int64
	torn int // bytes of the last write that are still written
}

func (c *crashPoint) intercept(op vfs.Op) error {
	if !op.Changes() {
		return nil
	}
	switch left := c.left.Add(-1); {
	case left > 0:
		return nil
	case left == 0 && op.Kind == vfs.Write:
		return vfs.Short{N: min(c.torn, op.Len), Err: errDead}
	}
	return errDead
}

func (c *crashPoint) isReached() bool { return c.left.Load() <= 0 }

var errDead = errors.New("the process is dead")

// A crash at or during any write loses no committed samples, and they arrive in order after the
// restart.
func TestCommittedSamplesSurviveCrash(t *testing.T) {
	seeds := uint64(60)
	if testenv.IsShort(t) {
		seeds = 15
	}
	afterCommit := 0
	for seed := range seeds {
		synctest.Test(t, func(t *testing.T) {
			if crashOnce(t, rand.New(rand.NewPCG(seed, 0))) > 0 {
				afterCommit++
			}
		})
	}
	if afterCommit < int(seeds)/2 {
		t.Errorf("only %d of %d crashes came after a commit", afterCommit, seeds)
	}
}

// crashOnce crashes a process at a random write and restarts it on the same disk. It returns the
// number of committed samples per series.
func crashOnce(t *testing.T, r *rand.Rand) (committed int) {
	g := newRig(t, func(c *Config) {
		c.Drain = 0
		c.Endpoints[0].Queue.MinLanes = 1 + r.IntN(3)
		c.Endpoints[0].Queue.MaxSamples = 10
	})
	synctest.Wait() // the queue is open
	crash := &crashPoint{torn: r.IntN(400)}
	crash.left.Store(1 + r.Int64N(60))
	g.disk.Intercept(crash.intercept)
	if r.IntN(3) == 0 {
		g.rcv.setHandler(respondWith(500))
	}
	for n := 0; !crash.isReached() && n < 1000; n++ {
		for key := range 3 {
			g.appendSamples(uint64(key), n, 3*key, 3*key+1, 3*key+2)
		}
		if r.IntN(3) == 0 {
			if err := g.Flush(t.Context()); err == nil && !crash.isReached() {
				committed = n + 1
			}
		}
		time.Sleep(time.Duration(r.IntN(600)) * time.Millisecond)
	}
	// The first process is dead from here on, so its later requests are ignored.
	after := g.disk.Crash()
	before := g.rcv.points()
	g.close()

	next := newRig(t, func(c *Config) {
		c.FS = after
		c.Endpoints[0].Queue.MinLanes = 1 + r.IntN(3)
	})
	time.Sleep(10 * time.Second)
	next.close()
	points := append(before, next.rcv.points()...)
	for name, times := range timesBySeries(points) {
		expect := int64(0)
		for _, at := range times {
			if at > expect {
				t.Fatalf("%s: %d came before %d", name, at, expect)
			}
			expect = max(expect, at+1)
		}
	}
	if committed == 0 {
		return 0
	}
	by := timesBySeries(points)
	for i := range 9 {
		times := by[seriesLabels(i).String()]
		if len(times) == 0 || times[len(times)-1] < int64(committed)-1 {
			t.Fatalf("series %d ends with %v; %d samples were committed", i, times, committed)
		}
	}
	return committed
}

// While disk writes fail, samples are delivered from memory and the component is unhealthy.
func TestDiskFailureIsReportedAndLosesNoSamples(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig(t, nil)
		synctest.Wait()
		n := 0
		steps := func(k int) {
			for range k {
				g.appendSamples(1, n, 1, 2)
				n++
				time.Sleep(time.Second)
			}
		}
		steps(5)
		dead := &crashPoint{}
		g.disk.Intercept(dead.intercept)
		steps(30)
		if _, err := g.Health(); err == nil {
			t.Error("healthy although disk writes fail")
		}
		g.disk.Intercept(nil)
		steps(30)
		g.close()
		checkInOrder(t, g.rcv.points(), 2, n)
	})
}

// A sender that retries gets an error if its samples are only in memory.
func TestFlushFailsForARetryingSenderWhileDiskAndReceiverFail(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig(t, nil)
		defer g.close()
		synctest.Wait()
		g.disk.Intercept(func(op vfs.Op) error {
			if op.Kind == vfs.Write {
				return syscall.ENOSPC
			}
			return nil
		})
		ctx := telemetry.WithSender(t.Context())
		g.appendSamples(1, 0, 1)
		if g.Flush(ctx) != nil {
			t.Error("Flush fails although the receiver has the sample")
		}
		g.rcv.setHandler(respondWith(503))
		g.appendSamples(1, 1, 1)
		if g.Flush(ctx) == nil || g.Flush(t.Context()) != nil {
			t.Error("Flush must fail for the retrying sender only")
		}
	})
}
