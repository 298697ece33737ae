package schedule

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/cluster/owner"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// A clockFixture runs a Clock and records the served slots. Its wall clock can be stepped.
type clockFixture struct {
	clock *Clock
	view  *cell.Cell[owner.View]

	mu     sync.Mutex
	shift  time.Duration
	calls  int
	dues   []Due
	lost   []Lost
	missed int
}

func newClockFixture() *clockFixture {
	d := &clockFixture{view: cell.New(owner.Alone("me"))}
	d.clock = New(Config{Self: "me", View: d.view, Serve: d.serve, now: d.now})
	return d
}

// runWithClock calls f in a bubble with a running clock.
func runWithClock(t *testing.T, f func(d *clockFixture)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		d := newClockFixture()
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan struct{})
		go func() { defer close(done); d.clock.Run(ctx) }()
		f(d)
		cancel()
		<-done
	})
}

func (f *clockFixture) now() time.Time {
	f.mu.Lock()
	defer f.mu.Unlock()
	return time.Now().Round(0).Add(f.shift)
}

func (f *clockFixture) serve(r Round) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.calls++
	f.dues = append(f.dues, r.Due...)
	f.lost = append(f.lost, r.Lost...)
	f.missed += r.Missed
}

func (f *clockFixture) stepWallClock(by time.Duration) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.shift += by
}

// collectDue sleeps, and returns the slots served since its previous call.
func (f *clockFixture) collectDue(wait time.Duration) (dues []Due, calls int) {
	synctest.Sleep(wait)
	f.mu.Lock()
	defer f.mu.Unlock()
	dues, calls = f.dues, f.calls
	f.dues, f.calls = nil, 0
	return dues, calls
}

func TestEverySlotIsServedOnceOnTime(t *testing.T) {
	runWithClock(t, func(d *clockFixture) {
		r := rand.New(rand.NewPCG(1, 1))
		var entries []Entry
		for range 500 {
			entries = append(entries, Entry{Key: owner.Key(r.Uint64()), Interval: time.Duration(1+r.IntN(20)) * time.Second})
		}
		d.clock.Set(entries)
		start := d.now()
		dues, _ := d.collectDue(time.Minute)
		served := map[owner.Key][]time.Time{}
		for _, x := range dues {
			served[x.Key] = append(served[x.Key], x.Slot)
			if x.Late != 0 {
				t.Fatalf("slot %s is %s late", x.Slot, x.Late)
			}
		}
		for _, e := range entries {
			var want []time.Time
			for s := owner.NextSlot(e.Key, e.Interval, start); !s.After(start.Add(time.Minute)); s = s.Add(e.Interval) {
				want = append(want, s)
			}
			if !slices.EqualFunc(served[e.Key], want, time.Time.Equal) {
				t.Fatalf("key %x every %s: served %v; want %v", e.Key, e.Interval, served[e.Key], want)
			}
		}
	})
}

func TestOneCallServesATick(t *testing.T) {
	runWithClock(t, func(d *clockFixture) {
		var entries []Entry
		for i := range 1000 {
			entries = append(entries, Entry{Key: owner.StringKey(fmt.Sprint(i)), Interval: 10 * time.Second})
		}
		d.clock.Set(entries)
		dues, calls := d.collectDue(10 * time.Second)
		if len(dues) != 1000 || calls != 40 {
			t.Errorf("%d slots in %d calls; want 1000 in 40", len(dues), calls)
		}
	})
}

func TestOnlyOwnSlotsAreServed(t *testing.T) {
	runWithClock(t, func(d *clockFixture) {
		const key = owner.Key(12345)
		d.clock.Set([]Entry{{Key: key, Interval: time.Second}})
		d.view.Set(owner.Alone("other"))
		if dues, _ := d.collectDue(5 * time.Second); len(dues) != 0 {
			t.Errorf("served the other's slots: %v", dues)
		}
		// Ownership changes at an effective time, and no slot is missed or duplicated.
		at := d.now().Add(3 * time.Second).Truncate(time.Second)
		d.view.Set(owner.NewView(owner.Member{Name: "other", Until: at}, owner.Member{Name: "me", From: at}))
		dues, _ := d.collectDue(6 * time.Second)
		if (len(dues) != 3 && len(dues) != 4) || dues[0].Slot.Before(at) || !dues[0].Slot.Before(at.Add(time.Second)) {
			t.Errorf("served %v; want every slot from %s on", dues, at)
		}
	})
}

func TestFollowChangesTheView(t *testing.T) {
	runWithClock(t, func(d *clockFixture) {
		d.clock.Set([]Entry{{Key: 1, Interval: time.Second}})
		d.clock.Follow(cell.New(owner.Alone("other")), nil)
		if dues, _ := d.collectDue(5 * time.Second); len(dues) != 0 {
			t.Errorf("served the other's slots: %v", dues)
		}
	})
}

func TestSetKeepsScheduleOfExistingKeys(t *testing.T) {
	runWithClock(t, func(d *clockFixture) {
		d.clock.Set([]Entry{{Key: 1, Interval: 10 * time.Second}, {Key: 2, Interval: 10 * time.Second}})
		n := 0
		for range 30 { // the list changes more often than slots come
			d.clock.Set([]Entry{{Key: 1, Interval: 10 * time.Second}})
			dues, _ := d.collectDue(time.Second)
			n += len(dues)
		}
		if n != 3 {
			t.Errorf("%d slots in 30 s; want 3", n)
		}
	})
}

func TestAnotherIntervalStartsWithItsNextSlot(t *testing.T) {
	runWithClock(t, func(d *clockFixture) {
		d.clock.Set([]Entry{{Key: 7, Interval: 10 * time.Second}})
		d.collectDue(25 * time.Second)
		d.clock.Set([]Entry{{Key: 7, Interval: time.Second}})
		if dues, _ := d.collectDue(5 * time.Second); len(dues) != 5 {
			t.Errorf("%d slots in 5 s; want 5", len(dues))
		}
	})
}

// After a delay only the latest slot is served.
func TestDelayServesTheLatestSlot(t *testing.T) {
	runWithClock(t, func(d *clockFixture) {
		d.clock.Set([]Entry{{Key: 0, Interval: time.Second}})
		d.collectDue(3 * time.Second)
		base := time.Now()
		// The step is small enough to count as a delay, not as a step.
		d.stepWallClock(200 * time.Millisecond)
		dues, _ := d.collectDue(time.Second)
		if len(dues) != 1 || dues[0].Late != 200*time.Millisecond {
			t.Errorf("served %v after %s; want one slot, 200 ms late", dues, base)
		}
	})
}

func TestStepForwardMakesNoBurst(t *testing.T) {
	runWithClock(t, func(d *clockFixture) {
		var entries []Entry
		for i := range 200 {
			entries = append(entries, Entry{Key: owner.StringKey(fmt.Sprint(i)), Interval: 20 * time.Second})
		}
		d.clock.Set(entries)
		d.collectDue(30 * time.Second)
		d.stepWallClock(time.Hour)
		seen := map[owner.Key]int{}
		for range 80 {
			dues, _ := d.collectDue(250 * time.Millisecond)
			if len(dues) > 20 {
				t.Fatalf("%d slots in one tick", len(dues))
			}
			for _, x := range dues {
				seen[x.Key]++
				if x.Late > maxStep {
					t.Fatalf("slot %s is %s late", x.Slot, x.Late)
				}
			}
		}
		if len(seen) < 180 {
			t.Errorf("%d of 200 keys were served within an interval of the step", len(seen))
		}
	})
}

func TestStepBackRepeatsNoSlot(t *testing.T) {
	runWithClock(t, func(d *clockFixture) {
		d.clock.Set([]Entry{{Key: 3, Interval: time.Second}, {Key: 400_000_000, Interval: 5 * time.Second}})
		last := map[owner.Key]time.Time{}
		total := 0
		check := func(wait time.Duration) {
			t.Helper()
			dues, _ := d.collectDue(wait)
			for _, x := range dues {
				if !x.Slot.After(last[x.Key]) {
					t.Fatalf("key %x: slot %s after %s", x.Key, x.Slot, last[x.Key])
				}
				last[x.Key] = x.Slot
			}
			total = len(dues)
		}
		check(20 * time.Second)
		d.stepWallClock(-10 * time.Second)
		check(9 * time.Second)
		if total != 0 {
			t.Errorf("%d slots while the clock caught up", total)
		}
		check(20 * time.Second)
		if total < 20 {
			t.Errorf("%d slots once it had; want at least 20", total)
		}
	})
}

// A clock is two minutes ahead for ten seconds, and then corrected.
func TestCorrectedClockSkipsOnlyServedSlots(t *testing.T) {
	f := func(ownerMeanwhile string, wantSkipped int) {
		t.Helper()
		runWithClock(t, func(d *clockFixture) {
			d.clock.Set([]Entry{{Key: 0, Interval: time.Second}})
			all, _ := d.collectDue(5500 * time.Millisecond)
			stepAndServe := func(step time.Duration, node string, length time.Duration) int {
				d.stepWallClock(step)
				d.view.Set(owner.Alone(node))
				dues, _ := d.collectDue(length)
				all = append(all, dues...)
				return len(dues)
			}

			stepAndServe(2*time.Minute, ownerMeanwhile, 10*time.Second)
			if n := stepAndServe(-2*time.Minute, "me", 30*time.Second); n != 30 {
				t.Errorf("%s served meanwhile: %d slots in the 30 s after the correction", ownerMeanwhile, n)
			}
			if n := stepAndServe(0, "me", 150*time.Second); n != 150-wantSkipped {
				t.Errorf("%s served meanwhile: %d later slots; want %d", ownerMeanwhile, n, 150-wantSkipped)
			}

			isServed := map[int64]bool{}
			for _, x := range all {
				if isServed[x.Slot.UnixNano()] {
					t.Errorf("slot %s is served twice", x.Slot)
				}
				isServed[x.Slot.UnixNano()] = true
			}
		})
	}

	f("other", 0)
	f("me", 10)
}

func TestProcessThatStartsWithItsClockAheadServesAfterTheCorrection(t *testing.T) {
	runWithClock(t, func(d *clockFixture) {
		d.stepWallClock(24 * time.Hour)
		d.clock.Set([]Entry{{Key: 0, Interval: time.Second}})
		d.collectDue(10 * time.Second)

		d.stepWallClock(-24 * time.Hour)
		if dues, _ := d.collectDue(10 * time.Second); len(dues) < 9 {
			t.Errorf("%d slots in 10 s", len(dues))
		}
	})
}

func TestWaitAfterAStepBackCountsAsMissedSlots(t *testing.T) {
	f := func(step time.Duration, want int) {
		t.Helper()
		runWithClock(t, func(d *clockFixture) {
			d.clock.Set([]Entry{{Key: 0, Interval: 10 * time.Second}})
			d.collectDue(61 * time.Second)

			d.stepWallClock(-step)
			d.clock.wakeRun()
			d.collectDue(time.Minute)
			if d.missed != want {
				t.Errorf("step of %s: %d slots are missed; want %d", step, d.missed, want)
			}
		})
	}

	f(2*time.Second, 0)
	f(35*time.Second, 3)
}

func TestNoSlotIsServedAfterRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newClockFixture()
		d.clock.Set([]Entry{{Key: 1, Interval: time.Second}})
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		d.clock.Run(ctx)
		d.collectDue(0)
		if dues, _ := d.collectDue(time.Minute); len(dues) != 0 {
			t.Errorf("served %v after Run", dues)
		}
	})
}

func BenchmarkTick(b *testing.B) {
	c := New(Config{Self: "me", View: cell.New(owner.Alone("me"))})
	var entries []Entry
	for i := range 10_000 {
		entries = append(entries, Entry{Key: owner.StringKey(fmt.Sprint(i)), Interval: 10 * time.Second})
	}
	c.Set(entries)
	now, view := time.Now().Round(0), c.view.Load()
	n := 0
	for b.Loop() {
		now = now.Add(250 * time.Millisecond)
		n += len(c.advanceAgenda(now, view, false).Due)
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(max(n, 1)), "ns/slot")
}

// A channelLock is a mutex whose waiters count as blocked in a bubble.
type channelLock chan struct{}

func (l channelLock) Lock()   { l <- struct{}{} }
func (l channelLock) Unlock() { <-l }

// An engine holds its lock while it replaces its targets, and a slot can come meanwhile.
func TestSlotThatComesDuringAReloadIsServedWithTheNewKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const interval = 10 * time.Second
		d, lock := newClockFixture(), make(channelLock, 1)
		d.clock = New(Config{Self: "me", View: d.view, Serve: d.serve, Lock: lock})
		d.clock.Set([]Entry{{Key: 1, Fetch: 7, Interval: interval}})
		go d.clock.Run(t.Context())
		slot := owner.NextSlot(1, interval, time.Now())
		time.Sleep(time.Until(slot) - time.Millisecond)
		lock.Lock()
		time.Sleep(10 * time.Millisecond)
		d.clock.Set([]Entry{{Key: 2, Fetch: 7, Interval: interval}})
		lock.Unlock()
		synctest.Wait()
		if len(d.dues) != 1 || d.dues[0].Key != 2 || !d.dues[0].Slot.Equal(slot) {
			t.Errorf("served %+v, want key 2 at %s", d.dues, slot)
		}
	})
}
