package receive

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/prompb"

	"github.com/divvy-collector/divvy/base/memory/memorytest"
	"github.com/divvy-collector/divvy/telemetry/sinktest"
)

func TestRequestsFollowTheMemoryBudget(t *testing.T) {
	account, heap := memorytest.NewAccount(20 << 20)
	sink := sinktest.NewRecorder()
	r := newReceiver(t, Config{Memory: account}, sink)
	f := func(live int64, series, wantCode int, wantCached int64) {
		t.Helper()
		heap.SetLive(live)
		code := post(r, manySeries(series, 1)).Code
		if cached := r.state.Load().cache.entries.Load(); code != wantCode || cached != wantCached {
			t.Errorf("%d series beside %d live bytes: status %d, %d cached; want %d, %d", series, live, code, cached, wantCode, wantCached)
		}
	}
	f(20<<20, 2000, http.StatusServiceUnavailable, 0)
	f(0, 50_000, http.StatusRequestEntityTooLarge, 0)
	f(14<<20, 2000, http.StatusNoContent, 0)
	f(0, 2000, http.StatusNoContent, 2000)
	if n := len(sink.Points()); n != 4000 {
		t.Errorf("%d samples have arrived; want those of two requests", n)
	}
}

func TestCacheIsBoundedInBytes(t *testing.T) {
	r := newReceiver(t, Config{}, sinktest.NewRecorder())
	for i := range 50 {
		series := seriesV1([]string{"__name__", "m", "trace", fmt.Sprint(i, strings.Repeat("x", 1<<20-10))}, prompb.Sample{})
		if code := post(r, encodeV1(prompb.WriteRequest{Timeseries: []prompb.TimeSeries{series}})).Code; code != http.StatusNoContent {
			t.Fatalf("status %d", code)
		}
	}
	post(r, manySeries(100, 1))
	if cached := r.state.Load().cache.entries.Load(); cached != 16+100 {
		t.Errorf("%d series are cached; want 16 of 1 MiB, and all usual ones", cached)
	}
}

func TestCacheTakesAThirdOfTheMemory(t *testing.T) {
	account, _ := memorytest.NewAccount(3 << 20)
	r := newReceiver(t, Config{Memory: account}, sinktest.NewRecorder())
	c := r.state.Load().cache
	for i := range 5000 {
		c.unpin(0, []*cacheEntry{c.pin(0, handleQuery{labels: labels.FromStrings("id", fmt.Sprint(i))})})
	}
	if bytes := c.bytes.Load(); bytes > 1<<20 || bytes < 1<<20-500 {
		t.Errorf("the cache has %d bytes; want 1 MiB", bytes)
	}
	c.evictIdle(time.Now())
	if c.bytes.Load() != 0 {
		t.Errorf("the empty cache has %d bytes", c.bytes.Load())
	}
}
