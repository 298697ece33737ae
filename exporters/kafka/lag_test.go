package kafka

import (
	"slices"
	"strings"
	"testing"
)

func TestEstimateFollowsTheSamples(t *testing.T) {
	h := history{{10, 1000}, {20, 2000}, {30, 4000}, {40, 7000}, {50, 11000}}
	f := func(offset int64, want float64, wantMethod metricFamily) {
		t.Helper()
		if got, method := h.estimateTime(offset); got != want || method != wantMethod {
			t.Errorf("offset %d: got %v, %v; want %v", offset, got, method.desc, want)
		}
	}
	f(8, 500, lagExtrapolated)
	f(10, 1000, lagInterpolated)
	f(15, 1750, lagInterpolated) // between 10 and 30
	f(30, 4500, lagInterpolated) // between 20 and 40
	f(35, 6500, lagInterpolated) // between 20 and 50
	f(50, 11000, lagInterpolated)
	f(51, 11400, lagInterpolated)
}

func TestHistoryKeepsTheNewestSamples(t *testing.T) {
	var h history
	f := func(s sample, limit int, want ...sample) {
		t.Helper()
		h = h.add(s, limit)
		if !slices.Equal(h, want) || cap(h) > limit {
			t.Errorf("got %v in a capacity of %d; want %v", h, cap(h), want)
		}
	}
	f(sample{1, 1}, 3, sample{1, 1})
	f(sample{1, 2}, 3, sample{1, 2})
	f(sample{2, 3}, 3, sample{1, 2}, sample{2, 3})
	f(sample{3, 4}, 3, sample{1, 2}, sample{2, 3}, sample{3, 4})
	f(sample{4, 5}, 3, sample{2, 3}, sample{3, 4}, sample{4, 5})
	f(sample{5, 6}, 2, sample{4, 5}, sample{5, 6})
	f(sample{0, 7}, 2, sample{0, 7}) // the topic was created again
}

func TestLagTableIsBounded(t *testing.T) {
	table, first := newLagTable(1<<30), partition{"t", 0}
	for offset := range int64(5000) {
		table.recordSample("g", first, sample{offset, offset})
	}
	long := strings.Repeat("g", 30_000)
	for id := range int32(10_000) {
		table.recordSample(long, partition{"t", id}, sample{})
	}
	if n := len(table.listPartitions(long)); n == 0 || n*len(long) > maxIndexBytes {
		t.Errorf("%d histories", n)
	}
	exists := func(string) bool { return true }
	table.prune(exists, exists)
	if h := table.groups["g"][first]; cap(h)*table.histories > maxSamples || h[len(h)-1].offset != 4999 {
		t.Errorf("%d histories of %d samples, up to %v", table.histories, cap(h), h[len(h)-1])
	}
	table.prune(func(group string) bool { return group == "g" }, exists)
	if table.histories != 1 || table.indexBytes != measureEntry("g", first) {
		t.Errorf("after the deletion of a group: %d histories, %d bytes", table.histories, table.indexBytes)
	}
	table.prune(exists, func(string) bool { return false })
	if len(table.groups) != 0 {
		t.Error("the history of a deleted topic remains")
	}
}
