package congestion

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

const (
	timeout   = 10 * time.Second
	fullBytes = 1000
)

// sendTogether sends n concurrent requests that end with result after latency.
func sendTogether(f *Flow, n int, latency time.Duration, result Result) {
	start := time.Now()
	for range n {
		f.tryAcquire(Regular)
	}

	time.Sleep(latency)
	for range n {
		f.Release(start, fullBytes, result)
	}
}

func TestLimitFollowsTheResults(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l Limiter
		flow := l.NewFlow()
		f := func(step string, n int, latency time.Duration, result Result, want int) {
			t.Helper()

			sendTogether(flow, n, latency, result)
			if got := l.limit.requests; got != want {
				t.Fatalf("after %s: the limit is %d; want %d", step, got, want)
			}
		}

		f("other failures", 50, timeout, Failed, 0)
		f("timeouts that a proxy reports at once", 50, time.Millisecond, TimedOut, 0)
		f("a single timeout", 1, timeout, TimedOut, 0)
		f("concurrent timeouts", 50, timeout, TimedOut, 1)
		f("responses", 15, time.Second, Processed, 16)
		f("further timeouts", 16, timeout, TimedOut, 8)
		f("responses while the limit is held", 8, time.Second, Processed, 8)
		f("quick responses", 2, time.Millisecond, Processed, 10)

		time.Sleep(holdTimeouts / 2 * timeout)
		f("timeouts during the hold", 10, timeout, TimedOut, 5)

		time.Sleep(holdTimeouts / 2 * timeout)
		f("slow responses after the hold", 10, 8*time.Second, Processed, 0)
		f("as many timeouts", 10, timeout, TimedOut, 0)
		time.Sleep(holdTimeouts * timeout)

		f("the start of an outage", 2, timeout, TimedOut, 1)
		f("a timeout at the lowest limit", 1, timeout, TimedOut, 0)
		f("its next timeouts", 2, timeout, TimedOut, 1)
		f("its end", 3, time.Second, Processed, 4)
		f("many responses", maxLimit, time.Second, Processed, 0)
	})
}

func TestTimeoutsBesideResponses(t *testing.T) {
	f := func(latency time.Duration, bytes, want int) {
		synctest.Test(t, func(t *testing.T) {
			var l Limiter
			other := l.NewFlow()
			start := time.Now()
			other.tryAcquire(Regular)
			time.AfterFunc(latency, func() { other.Release(start, bytes, Processed) })

			sendTogether(l.NewFlow(), 20, timeout, TimedOut)

			if got := l.limit.requests; got != want {
				t.Errorf("beside a response to %d bytes after %s, the limit is %d; want %d", bytes, latency, got, want)
			}
		})
	}

	f(2*time.Second, fullBytes, 0)
	f(2*time.Second, fullBytes/10, 1)
	f(8*time.Second, fullBytes, 1)
}

func TestFlowThatHangsDoesNotBlockAnother(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l Limiter
		hanging := l.NewFlow()
		idle := l.NewFlow()
		healthy := l.NewFlow()

		sendTogether(idle, 1, timeout, TimedOut)
		sendTogether(hanging, 2, timeout, TimedOut)

		f := func(flow *Flow, class Class, want error) {
			t.Helper()

			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			if err := flow.Acquire(ctx, class); !errors.Is(err, want) {
				t.Fatalf("got %v; want %v", err, want)
			}
		}

		f(hanging, Retry, nil)
		f(hanging, Retry, context.DeadlineExceeded)
		f(idle, CatchUp, context.DeadlineExceeded)
		f(healthy, CatchUp, nil)
		f(healthy, CatchUp, context.DeadlineExceeded)
		f(healthy, Regular, nil)
	})
}
