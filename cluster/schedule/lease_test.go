package schedule

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/divvy-collector/divvy/cluster/owner"
)

const leaseTimeout = 1500 * time.Millisecond

func TestALeaseThatIsNotRenewedLapses(t *testing.T) {
	begin := time.Now()
	at := func(d time.Duration) time.Time { return begin.Add(d) }
	l := NewLease(leaseTimeout, at(0))
	f := func(now time.Duration, used bool, served time.Duration) {
		t.Helper()
		if got := l.Use(at(now)); got != used || l.Lapsed(at(now)) == used {
			t.Errorf("after %s: used: %t, want %t", now, got, used)
		}
		if got := l.Served(); !got.Equal(at(served).Round(0)) {
			t.Errorf("after %s: served until %s, want %s", now, got.Sub(begin.Round(0)), served)
		}
	}
	f(100*time.Millisecond, true, 100*time.Millisecond)
	l.Renew(at(250 * time.Millisecond))
	f(200*time.Millisecond, true, 250*time.Millisecond)
	f(1700*time.Millisecond, true, 1700*time.Millisecond)
	f(1800*time.Millisecond, false, 1700*time.Millisecond)
	f(time.Minute, false, 1700*time.Millisecond)
	l.Renew(at(time.Minute))
	f(time.Minute, true, time.Minute)
}

// Only the wall clock advances while a machine sleeps.
func TestALeaseLapsesByTheWallClockToo(t *testing.T) {
	renewed := time.Now()
	l := NewLease(leaseTimeout, renewed)
	for _, wall := range []time.Duration{time.Hour, -time.Hour} {
		if l.Use(renewed.Round(0).Add(wall)) {
			t.Errorf("the wall clock moved by %s and the lease holds", wall)
		}
	}
}

func TestWithoutALeaseThereIsNoLimit(t *testing.T) {
	var none *Lease
	if !none.Use(time.Now()) || none.Lapsed(time.Now()) {
		t.Error("a nil lease has lapsed")
	}
}

// attachLease gives f's clock a lease that the test renews.
func (f *clockFixture) attachLease() *Lease {
	l := NewLease(leaseTimeout, time.Now())
	f.clock.Follow(f.view, l)
	return l
}

// A suspended process serves no slot until its View is corrected, and then none after the end of
// its window.
func TestSuspendedClockWaitsForCorrectedView(t *testing.T) {
	f := func(fenced bool, wantLate int) {
		t.Helper()
		runWithClock(t, func(d *clockFixture) {
			l := d.attachLease()
			d.view.Set(owner.NewView(owner.Member{Name: "me"}, owner.Member{Name: "other", From: time.Unix(1<<40, 0)}))
			d.clock.Set([]Entry{{Key: 1, Interval: time.Second}, {Key: 2, Interval: time.Second}, {Key: 3, Interval: time.Second}})
			if dues, _ := d.collectDue(leaseTimeout); len(dues) < 3 {
				t.Fatalf("%d slots before the stop", len(dues))
			}
			if dues, _ := d.collectDue(10 * time.Second); len(dues) > 0 {
				t.Errorf("%d slots without a lease", len(dues))
			}
			if fenced {
				d.view.Set(owner.NewView(owner.Member{Name: "me", Until: l.Served().Add(time.Millisecond)},
					owner.Member{Name: "me", From: d.now().Add(5 * time.Second)}, owner.Member{Name: "other"}))
			}
			l.Renew(time.Now())
			dues, _ := d.collectDue(leasePoll)
			late := 0
			for _, x := range dues {
				if x.Late > leasePoll {
					late++
				}
			}
			if late != wantLate {
				t.Errorf("fenced %t: %d slots from before waking, want %d: %v", fenced, late, wantLate, dues)
			}
		})
	}
	f(false, 3) // no node took over, so the latest slot of each key is served
	f(true, 0)
}

// A slot that was due before a suspension and is now too late counts as missed.
func TestAStaleSlotOfAnEndedWindowIsMissed(t *testing.T) {
	f := func(late time.Duration, due, missed int) {
		t.Helper()
		now := time.Unix(1_800_000_000, 0)
		a := NewAgenda("me")
		a.Set(now, []Entry{{Key: 0, Interval: time.Minute}})
		slot := owner.NextSlot(0, time.Minute, now)
		r := a.Turn(slot.Add(late), owner.NewView(owner.Member{Name: "me", Until: slot.Add(time.Millisecond)}), false)
		if len(r.Due) != due || r.Missed != missed {
			t.Errorf("%s late: %d due, %d missed; want %d, %d", late, len(r.Due), r.Missed, due, missed)
		}
	}
	f(0, 1, 0)
	f(maxLate, 1, 0)
	f(maxLate+1, 0, 1)
	f(10*time.Minute, 0, 1) // the nine later slots are outside this node's window
}

// A machine that slept finds its wall clock ahead.
func TestSlotsDuringMachineSleepAreSkipped(t *testing.T) {
	runWithClock(t, func(d *clockFixture) {
		l := d.attachLease()
		d.clock.Set([]Entry{{Key: 2, Interval: 250 * time.Millisecond}})
		d.collectDue(time.Second)
		d.stepWallClock(time.Minute)
		woke := d.now()
		l.Renew(time.Now())
		dues, _ := d.collectDue(time.Second)
		for _, x := range dues {
			if x.Slot.Before(woke) {
				t.Errorf("%+v", x)
			}
		}
		if len(dues) < 3 {
			t.Errorf("%d slots in the second after waking", len(dues))
		}
		synctest.Wait()
	})
}

func TestServedFollowsAClockThatStepsBack(t *testing.T) {
	before := time.Unix(1_800_000_000, 0)
	l := NewLease(time.Second, before)
	l.Use(before)

	after := before.Add(-time.Hour)
	l.Renew(after)
	used := after.Add(100 * time.Millisecond)
	l.Use(used)
	l.Renew(after) // a tick renews with the time at which it began

	if got := l.Served(); !got.Equal(used) {
		t.Errorf("served until %v, want %v", got, used)
	}
}
