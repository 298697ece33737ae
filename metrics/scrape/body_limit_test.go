package scrape

import (
	"errors"
	"math"
	"testing"
)

func TestMachineMemoryIsRead(t *testing.T) {
	f := func(text string, err error, want int64) {
		t.Helper()
		if got := machineMemory(func(string) ([]byte, error) { return []byte(text), err }); got != want {
			t.Errorf("%q gives %d; want %d", text, got, want)
		}
	}
	f("MemTotal:       24 kB\nMemFree: 3 kB\n", nil, 24<<10)
	f("", nil, math.MaxInt64)
	f("", errors.New("no such file"), math.MaxInt64)
	if limit := defaultBodyLimit(); limit < minBodyLimit || limit > maxBodyLimit {
		t.Errorf("the default body limit is %d", limit)
	}
}
