package remotewrite

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestOnlyFrequentFlushesShareRequests(t *testing.T) {
	const flushes = 100
	f := func(pause time.Duration, q Queue, minRequests, maxRequests int) {
		t.Helper()
		synctest.Test(t, func(t *testing.T) {
			g := newRig(t, func(c *Config) { c.Endpoints[0].Queue = q })
			defer g.close()

			for i := range flushes {
				g.appendSamples(1, i, 1)
				if err := g.Flush(t.Context()); err != nil {
					t.Fatal(err)
				}

				synctest.Sleep(pause)
				if waiting := i + 1 - len(g.rcv.points()); time.Duration(waiting)*pause > commitAfter {
					t.Fatalf("%d samples wait, with %v between flushes", waiting, pause)
				}
			}

			if n := len(g.rcv.listRequests()); n < minRequests || n > maxRequests {
				t.Errorf("%d requests with %v between flushes and %+v, want %d to %d", n, pause, q, minRequests, maxRequests)
			}
		})
	}

	f(50*time.Millisecond, Queue{}, flushes, flushes)
	f(10*time.Millisecond, Queue{}, 4, 4+frequentFlushes)
	f(10*time.Millisecond, Queue{MaxSamples: 2, Capacity: 10}, flushes/2, flushes/2+frequentFlushes)
	f(10*time.Millisecond, Queue{MaxSamples: 20, Capacity: 2}, flushes, flushes)
}
