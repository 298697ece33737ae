package micro

import (
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// wakeInterval is the time between two wake-ups: 40 a second.
const wakeInterval = 25 * time.Millisecond

// BenchmarkWake compares waking an idle process by a runtime timer and by a kernel timeout.
func BenchmarkWake(b *testing.B) {
	b.Run("timer", func(b *testing.B) {
		timer := time.NewTimer(0)
		measureCPU(b, "wake", 1, func() {
			<-timer.C
			timer.Reset(wakeInterval)
		})
	})
	b.Run("poll", func(b *testing.B) {
		measureCPU(b, "wake", 1, func() {
			if _, err := unix.Poll(nil, int(wakeInterval.Milliseconds())); err != nil && err != unix.EINTR {
				b.Fatal(err)
			}
		})
	})
}
