package schedule

import "time"

// An alarm fires once after each call of set, like a time.Timer. Resetting a pending alarm may
// cause one spurious firing.
//
// It uses a kernel timer where possible. A runtime timer causes two wake-ups, because the poller
// has millisecond resolution. It also wakes the monitor thread, which then preempts the work of the
// tick.
type alarm struct {
	C      <-chan time.Time
	timer  *time.Timer // of the runtime
	kernel *kernelTimer
}

// newAlarm returns an alarm that is not set. The caller must call stop.
func newAlarm() *alarm {
	if k, err := openKernelTimer(); err == nil {
		return &alarm{C: k.fired, kernel: k}
	}

	t := time.NewTimer(time.Hour)
	t.Stop()
	return &alarm{C: t.C, timer: t}
}

// set makes the alarm fire after d.
func (a *alarm) set(d time.Duration) {
	if a.kernel != nil {
		a.kernel.set(d)
		return
	}
	a.timer.Reset(d)
}

// stop releases the alarm's resources. The alarm must not be set again.
func (a *alarm) stop() {
	if a.kernel != nil {
		a.kernel.close()
		return
	}
	a.timer.Stop()
}
