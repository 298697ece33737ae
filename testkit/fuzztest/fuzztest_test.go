package fuzztest

import (
	"runtime"
	"testing"
	"time"
)

// A failureRecorder is a test whose failure is only recorded.
type failureRecorder struct {
	testing.TB
	failed bool
}

func (r *failureRecorder) Errorf(string, ...any) { r.failed = true }

func TestAllocationIsComparedWithTheInput(t *testing.T) {
	f := func(inputBytes, allocatedBytes int, wantFailure bool) {
		t.Helper()
		r := &failureRecorder{TB: t}
		CheckAllocation(r, inputBytes, func() { runtime.KeepAlive(make([]byte, allocatedBytes)) })
		if r.failed != wantFailure {
			t.Errorf("%d bytes for an input of %d: failed is %t", allocatedBytes, inputBytes, r.failed)
		}
	}
	f(10, 1<<20, false)
	f(10, 32<<20, true)
	f(1<<20, 32<<20, false)
}

func TestPanicLogReportsOnlyPanics(t *testing.T) {
	var log PanicLog
	f := func(wantFailure bool, message string, args ...any) {
		t.Helper()
		r := &failureRecorder{TB: t}
		log.NewLogger().Debug(message, args...)
		log.Check(r)
		if r.failed != wantFailure {
			t.Errorf("%q: failed is %t", message, r.failed)
		}
	}
	f(true, "http: panic serving 127.0.0.1:1: nil map")
	f(false, "datagram rejected")
	f(true, "request failed", "panic", "nil map")
}

func TestCPUTimeIsLimited(t *testing.T) {
	f := func(limit, work time.Duration, wantFailure bool) {
		t.Helper()
		r := &failureRecorder{TB: t}
		checkTime(r, limit, func() {
			for start := readProcessTime(); readProcessTime()-start < work; {
			}
		})
		if r.failed != wantFailure {
			t.Errorf("%s with a limit of %s: failed is %t", work, limit, r.failed)
		}
	}
	f(baseTime, time.Millisecond, false)
	f(time.Millisecond, 5*time.Millisecond, true)
}
