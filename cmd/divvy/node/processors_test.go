package node

import (
	"os"
	"runtime"
	"testing"
)

// repeatLoad calls chooseCount n times with the same load and returns the last result.
func (p *procsPolicy) repeatLoad(n int, busy float64) (now int) {
	for range n {
		now = p.chooseCount(busy)
	}
	return now
}

func TestProcessorsFollowTheLoad(t *testing.T) {
	f := func(p *procsPolicy, n int, busy float64, want int) {
		t.Helper()
		if got := p.repeatLoad(n, busy); got != want {
			t.Errorf("%d checks with %g processors busy: %d are used, want %d", n, busy, got, want)
		}
	}
	p := &procsPolicy{limit: 8, current: 8}
	f(p, lowLoadChecks-1, 0.02, 8) // a short pause is not enough
	f(p, 1, 0.02, 1)
	f(p, 100, 0.4, 1)
	f(p, 1, 0.8, 8) // overload enables all processors immediately
	f(p, lowLoadChecks, 1.2, 3)
	f(p, lowLoadChecks, 1.2, 3)
	f(p, 1, 2.2, 8)
	f(p, 100, 7.9, 8)
}

func TestLowLoadChecksMustBeConsecutive(t *testing.T) {
	p := &procsPolicy{limit: 2, current: 2}
	for range 3 * lowLoadChecks {
		if p.repeatLoad(lowLoadChecks-1, 0.1) != 2 || p.chooseCount(1) != 2 {
			t.Fatal("an intermittent load lowered the number of processors")
		}
	}
}

func TestOneProcessorStaysOne(t *testing.T) {
	p := &procsPolicy{limit: 1, current: 1}
	if got := p.repeatLoad(20, 1); got != 1 {
		t.Errorf("%d processors are used, want 1", got)
	}
}

// Components size themselves by GOMAXPROCS.
func TestLoadingUsesAllProcessors(t *testing.T) {
	all := runtime.GOMAXPROCS(0)
	if all == 1 || os.Getenv("GOMAXPROCS") != "" {
		t.Skip("there is no choice of processors")
	}
	defer runtime.GOMAXPROCS(all)
	var tuner procsTuner
	tuner.useAll()
	if n := runtime.GOMAXPROCS(0); n != all {
		t.Fatalf("a tuner that is not running has set %d processors", n)
	}
	tuner.procsPolicy = procsPolicy{limit: 64, current: 64}
	for range lowLoadChecks {
		tuner.adaptToLoad(0.1)
	}
	if n := runtime.GOMAXPROCS(0); n != 1 || tuner.current != 1 {
		t.Fatalf("%d processors are used at low load; the tuner has recorded %d", n, tuner.current)
	}
	tuner.useAll()
	if n := runtime.GOMAXPROCS(0); n == 1 || tuner.current != n || tuner.limit != n {
		t.Errorf("%d processors are used while loading; the tuner has recorded %d of %d", n, tuner.current, tuner.limit)
	}
}
