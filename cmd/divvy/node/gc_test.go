package node

import "testing"

// The tuner saves memory unless that costs too much CPU, and does not oscillate.
func TestGCPercentRisesWhenGCIsExpensive(t *testing.T) {
	f := func(current int, busy, share float64, want int) {
		t.Helper()
		if got := nextPercent(current, busy, share); got != want {
			t.Errorf("%d, %g processors, %g of the time: %d; want %d", current, busy, share, got, want)
		}
	}
	f(20, 0.4, 0.06, 20)   // scrapes
	f(20, 0.4, 0.5, 100)   // OpenTelemetry requests
	f(100, 0.2, 0.15, 100) // the same load after the change
	f(100, 0.4, 0.013, 20)
	f(100, 0.01, 0.5, 20)
	f(20, 0, 0, 20)
}

func TestOnlyAQuietProcessWithALargeHeapCollectsEarly(t *testing.T) {
	f := func(busy float64, live uint64, want int) {
		t.Helper()
		if got := limitPercent(20, busy, live); got != want {
			t.Errorf("%g processors, %d bytes: %d; want %d", busy, live, got, want)
		}
	}
	f(0.01, 400<<20, 6)
	f(0.01, 30<<20, 20)
	f(0.4, 400<<20, 20)
}

func TestManyPeersDelayTheCollectionOfASmallHeap(t *testing.T) {
	f := func(percent, peers int, live uint64, want int) {
		t.Helper()
		if got := raisePercent(percent, peers, live); got != want {
			t.Errorf("%d, %d peers, %d bytes: %d; want %d", percent, peers, live, got, want)
		}
	}
	f(20, 0, 0, 20)
	f(20, 2, 8<<20, 20)
	f(20, 16, 8<<20, 100)
	f(20, 500, 4<<20, 300)
	f(20, 500, 32<<20, 75)
	f(6, 500, 400<<20, 6)
}

func TestPausesBetweenBurstsDoNotCountAsIdle(t *testing.T) {
	f := func(burst uint64, everyChecks, wantIdleChecks int) {
		t.Helper()
		excess, idleChecks := uint64(0), 0
		for i := range 100 {
			var allocated uint64
			if i%everyChecks == 0 {
				allocated = burst
			}
			excess = addExcess(excess, allocated, 24e6)
			if excess == 0 {
				idleChecks++
			}
		}
		if idleChecks != wantIdleChecks {
			t.Errorf("%d bytes in %d checks: %d idle, want %d", burst, everyChecks, idleChecks, wantIdleChecks)
		}
	}
	f(200e3, 1, 100)
	f(400e3, 1, 0)
	f(5e6, 5, 0)
	f(1e9, 100, 70)
}
