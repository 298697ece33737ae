package timestamps

import (
	"math"
	"slices"
	"testing"
)

func TestAssignSeparatesRecentDuplicates(t *testing.T) {
	f := func(in []int64, want ...int64) {
		t.Helper()
		var h History
		var got []int64
		for _, ns := range in {
			got = append(got, h.Assign(ns))
		}
		if !slices.Equal(got, want) {
			t.Errorf("%d: got %d; want %d", in, got, want)
		}
	}
	f([]int64{0, 0, 0}, 0, 1, 2)
	f([]int64{30, 10, 20}, 30, 10, 20)
	f([]int64{10, 20, 10, 20, 10}, 10, 20, 11, 21, 12)
	f([]int64{12, 10, 10, 10, 10, 11}, 12, 10, 11, 13, 14, 15)
	f([]int64{math.MaxInt64, math.MaxInt64}, math.MaxInt64, math.MaxInt64)

	// The history holds eight timestamps.
	f([]int64{10, 20, 30, 40, 50, 60, 70, 80, 10}, 10, 20, 30, 40, 50, 60, 70, 80, 11)
	f([]int64{10, 20, 30, 40, 50, 60, 70, 80, 90, 20, 10}, 10, 20, 30, 40, 50, 60, 70, 80, 90, 21, 10)
}
