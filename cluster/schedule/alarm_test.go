package schedule

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestAlarmFiresOncePerSet(t *testing.T) {
	a := newAlarm()
	defer a.stop()
	for _, d := range []time.Duration{0, -time.Second, time.Millisecond, 5 * time.Millisecond} {
		start := time.Now()
		a.set(time.Hour)
		a.set(d)
		<-a.C
		if took := time.Since(start); took < d {
			t.Errorf("fired after %s; want %s", took, d)
		}
		select {
		case <-a.C:
			t.Error("fired twice")
		default:
		}
	}
}

// Kernel timers cannot be used with a simulated clock.
func TestAlarmFollowsFakeClock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newAlarm()
		defer a.stop()
		if a.kernel != nil {
			t.Error("the alarm uses a kernel timer")
		}
		start := time.Now()
		a.set(time.Hour)
		<-a.C
		if time.Since(start) != time.Hour {
			t.Errorf("fired after %s", time.Since(start))
		}
	})
}
