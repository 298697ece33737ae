package scrapecache

import (
	"testing"

	"github.com/prometheus/prometheus/model/exemplar"
)

func TestExemplarFilterDropsRepeatedAndOldExemplars(t *testing.T) {
	filter := newExemplarFilter()
	f := func(timestamps []int64, wantAppended, wantOutOfOrder int) {
		t.Helper()
		filter.pending = nil
		for _, ts := range timestamps {
			filter.pending = append(filter.pending, exemplar.Exemplar{Ts: ts, HasTs: true})
		}
		var b batchBuilder
		if n := filter.appendPending(&b, &Cache{}, 1); n != wantOutOfOrder || len(b.Exemplars) != wantAppended {
			t.Errorf("%v: %d appended, %d out of order", timestamps, len(b.Exemplars), n)
		}
	}
	f([]int64{4, 3}, 2, 0)
	f([]int64{3, 4}, 0, 0)
	f([]int64{1, 2}, 0, 2)
	f([]int64{4, 5}, 1, 0)
}
