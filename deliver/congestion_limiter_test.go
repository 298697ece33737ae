package deliver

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
func sendTogether(f *LimiterFlow, n int, latency time.Duration, result RequestResult) {
	start := time.Now()
	for range n {
		f.tryAcquire(RegularRequest)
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
		f := func(step string, n int, latency time.Duration, result RequestResult, want int) {
			t.Helper()

			sendTogether(flow, n, latency, result)
			if got := l.limit.requests; got != want {
				t.Fatalf("after %s: the limit is %d; want %d", step, got, want)
			}
		}

		f("other failures", 50, timeout, RequestFailed, 0)
		f("timeouts that a proxy reports at once", 50, time.Millisecond, RequestTimedOut, 0)
		f("a single timeout", 1, timeout, RequestTimedOut, 0)
		f("concurrent timeouts", 50, timeout, RequestTimedOut, 1)
		f("responses", 15, time.Second, RequestProcessed, 16)
		f("further timeouts", 16, timeout, RequestTimedOut, 8)
		f("responses while the limit is held", 8, time.Second, RequestProcessed, 8)
		f("quick responses", 2, time.Millisecond, RequestProcessed, 10)

		time.Sleep(holdTimeouts / 2 * timeout)
		f("timeouts during the hold", 10, timeout, RequestTimedOut, 5)

		time.Sleep(holdTimeouts / 2 * timeout)
		f("slow responses after the hold", 10, 8*time.Second, RequestProcessed, 0)
		f("as many timeouts", 10, timeout, RequestTimedOut, 0)
		time.Sleep(holdTimeouts * timeout)

		f("the start of an outage", 2, timeout, RequestTimedOut, 1)
		f("a timeout at the lowest limit", 1, timeout, RequestTimedOut, 0)
		f("its next timeouts", 2, timeout, RequestTimedOut, 1)
		f("its end", 3, time.Second, RequestProcessed, 4)
		f("many responses", maxLimit, time.Second, RequestProcessed, 0)
	})
}

func TestTimeoutsBesideResponses(t *testing.T) {
	f := func(latency time.Duration, bytes, want int) {
		synctest.Test(t, func(t *testing.T) {
			var l Limiter
			other := l.NewFlow()
			start := time.Now()
			other.tryAcquire(RegularRequest)
			time.AfterFunc(latency, func() { other.Release(start, bytes, RequestProcessed) })

			sendTogether(l.NewFlow(), 20, timeout, RequestTimedOut)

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

		sendTogether(idle, 1, timeout, RequestTimedOut)
		sendTogether(hanging, 2, timeout, RequestTimedOut)

		f := func(flow *LimiterFlow, class RequestClass, want error) {
			t.Helper()

			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			if err := flow.Acquire(ctx, class); !errors.Is(err, want) {
				t.Fatalf("got %v; want %v", err, want)
			}
		}

		f(hanging, RetryRequest, nil)
		f(hanging, RetryRequest, context.DeadlineExceeded)
		f(idle, CatchUpRequest, context.DeadlineExceeded)
		f(healthy, CatchUpRequest, nil)
		f(healthy, CatchUpRequest, context.DeadlineExceeded)
		f(healthy, RegularRequest, nil)
	})
}
