package fuzztest

import (
	"flag"
	"syscall"
	"testing"
	"time"
)

const (
	// One input may take baseTime, and timePerInputByte for each of its bytes. That is ten times what
	// the slowest seeds take, and well below the ten seconds after which the engine gives up.
	baseTime         = 3 * time.Second
	timePerInputByte = 10 * time.Microsecond

	// raceSlowdown multiplies the time for the stored corpus, which also runs with the race detector.
	raceSlowdown = 20
)

// A Cost is what the process spends on an input. It counts CPU time and not wall time, so it
// hardly depends on the load of the machine.
type Cost struct {
	Bytes uint64 // allocated, including garbage
	Time  time.Duration
}

// MeasureCost calls decode, and returns what the process spends meanwhile.
func MeasureCost(decode func()) Cost {
	bytes, start := readAllocatedBytes(), readProcessTime()
	decode()
	return Cost{Bytes: readAllocatedBytes() - bytes, Time: readProcessTime() - start}
}

// CheckCost is CheckAllocation with an additional limit on CPU time.
func CheckCost(t testing.TB, inputBytes int, decode func()) {
	t.Helper()
	limit := baseTime + timePerInputByte*time.Duration(inputBytes)
	if !IsFuzzing() {
		limit *= raceSlowdown
	}

	CheckAllocation(t, inputBytes, func() { checkTime(t, limit, decode) })
}

func checkTime(t testing.TB, limit time.Duration, decode func()) {
	t.Helper()
	if took := MeasureCost(decode).Time; took > limit {
		t.Errorf("an input has taken %s of CPU time; the limit is %s", took, limit)
	}
}

// readProcessTime returns the CPU time that all threads of the process have used.
func readProcessTime() time.Duration {
	var usage syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage); err != nil {
		panic("BUG: read the CPU time: " + err.Error())
	}
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

// IsFuzzing reports whether the inputs come from the engine, and not just from the stored corpus.
func IsFuzzing() bool { return flag.Lookup("test.fuzz").Value.String() != "" }
