package transport

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

func TestLimiterBoundsOpenRequests(t *testing.T) {
	limiter := requestLimiter{maxOpen: 3, maxByAddr: 2}
	now := time.Unix(0, 0)
	a, b := clientPrefix("10.0.0.1:1"), clientPrefix("10.0.0.2:1")
	f := func(want ...admissionResult) {
		t.Helper()
		var got []admissionResult
		for _, from := range []string{"10.0.0.1:1", "10.0.0.1:2", "10.0.0.1:3", "10.0.0.2:1", "10.0.0.2:2"} {
			got = append(got, limiter.acquire(clientPrefix(from), now))
		}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("(-want +got)\n%s", diff)
		}
	}
	f(admitted, admitted, overAddrLimit, admitted, overTotalLimit)
	limiter.release(a)
	limiter.release(a)
	limiter.release(b)
	f(admitted, admitted, overAddrLimit, admitted, overTotalLimit)
}

func TestLimiterBoundsTheRate(t *testing.T) {
	limiter := requestLimiter{maxOpen: 1000, maxByAddr: 1000, rate: 10}
	now := time.Unix(0, 0)
	admittedOf := func(from string, n int) int {
		got := 0
		for range n {
			if limiter.acquire(clientPrefix(from), now) == admitted {
				got++
				limiter.release(clientPrefix(from))
			}
		}
		return got
	}
	f := func(from string, want int) {
		t.Helper()
		if got := admittedOf(from, 10_000); got != want {
			t.Errorf("%s at %s: %d admitted, want %d", from, now.UTC(), got, want)
		}
	}
	f("[2001:db8::1]:1", 20)
	f("[2001:db8::2]:1", 0) // the same /64
	f("10.0.0.1:1", 20)     // another client
	now = now.Add(time.Second)
	f("10.0.0.1:1", 10)
	now = now.Add(-time.Hour)
	f("10.0.0.1:1", 0)
	now = now.Add(24 * time.Hour)
	f("10.0.0.1:1", 20)
}

func TestLimiterEvictsIdleClients(t *testing.T) {
	limiter := requestLimiter{maxOpen: 10, maxByAddr: 10, rate: 1}
	now := time.Unix(0, 0)
	stays := clientPrefix("10.0.0.1:1")
	limiter.acquire(stays, now)
	addr := stays.Addr()
	for range 3 * maxClients {
		now = now.Add(time.Second)
		addr = addr.Next()
		from, _ := addr.Prefix(32)
		if got := limiter.acquire(from, now); got != admitted {
			t.Fatalf("%s: %v", from, got)
		}
		limiter.release(from)
	}
	if len(limiter.byAddr) > maxClients {
		t.Errorf("%d clients are tracked", len(limiter.byAddr))
	}
	limiter.release(stays)
}
