package process

import (
	"runtime"
	"testing"
	"testing/synctest"
	"time"
	"weak"

	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/divvy-collector/divvy/logs"
)

func appendAndPause(t *testing.T, p *Pipeline, list []logs.Entry, pause time.Duration) {
	t.Helper()
	if err := p.Append(t.Context(), list); err != nil {
		t.Fatal(err)
	}
	synctest.Sleep(pause)
}

func TestEndedStreamsAreFreed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		count := Metric{Kind: Counter, Name: "n", Action: "inc", MatchAll: true, MaxIdleDuration: time.Minute}
		p, r := newPipeline(t, Metrics{List: []Metric{count}})
		stream := streamOf("a", "b")
		ref := weak.Make(stream)
		appendAndPause(t, p, newEntries(stream, "x"), 11*time.Minute)

		r.got = nil
		runtime.GC()
		runtime.GC() // empties the pools
		if ref.Value() != nil {
			t.Error("the stream is still in memory")
		}
		runtime.KeepAlive(p)
	})
}

func TestOnlyUnusedLabelSetsExpire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, r := newPipeline(t, extractJSON("pod"), asLabels("pod"))
		stream := streamOf("a", "b")
		appendAndPause(t, p, newEntries(stream, `{"pod":"ended"}`), 0)
		for range 30 {
			appendAndPause(t, p, newEntries(stream, `{"pod":"running"}`), time.Minute)
		}

		if n := p.state.Load().prog.sources.get(stream).sets.Len(); n != 1 {
			t.Errorf("got %d label sets; want 1", n)
		}
		if r.got[1].Stream != r.got[30].Stream {
			t.Error("the stream of the running pod was replaced")
		}
	})
}

func TestTimestampsContinueAfterExpiry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, r := newPipeline(t, extractJSON("t"), Timestamp{Source: "t", Format: "Unix", OnFailure: "fudge", OnDuplicate: "fudge"})
		appendAndPause(t, p, newEntries(streamOf("a", "b"), `{"t":"100"}`), 6*time.Minute)
		appendAndPause(t, p, newEntries(streamOf("a", "b"), `{"t":"100"}`), 23*time.Hour)
		appendAndPause(t, p, newEntries(streamOf("a", "b"), "undated"), 49*time.Hour)

		for i, e := range r.got {
			if want := 100e9 + int64(i); e.Time != want {
				t.Errorf("line %d has the time %d; want %d", i, e.Time, want)
			}
		}
		if n := p.state.Load().prog.sources.histories.byKey.Len(); n != 0 {
			t.Errorf("%d histories remain", n)
		}
	})
}

func TestBlockContinuesAfterExpiry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, r := newPipeline(t, Multiline{Firstline: "^first", MaxWaitTime: time.Hour, MaxLines: 10})
		appendAndPause(t, p, newEntries(streamOf("a", "b"), "first"), 11*time.Minute)
		p.flushExpired(t.Context())
		appendAndPause(t, p, newEntries(streamOf("a", "b"), "second", "first"), 0)

		if got := r.lines(); got != "first\nsecond" {
			t.Errorf("got %q; want both lines in one block", got)
		}
	})
}

func TestLimitExpiresOnlyAfterRefill(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		limit := Limit{Rate: 1.0 / 3600, Burst: 1, Drop: true, ByLabelName: "a"}
		p, r := newPipeline(t, limit)
		appendAndPause(t, p, newEntries(streamOf("a", "b"), "x"), 30*time.Minute)
		appendAndPause(t, p, newEntries(streamOf("a", "b"), "y"), 0)
		if got := r.lines(); got != "x" {
			t.Errorf("got %q; want x", got)
		}

		limit.Rate = 1
		if err := p.Update(Config{Stages: []Stage{limit}}); err != nil {
			t.Fatal(err)
		}
		for _, want := range []int{1, 0} {
			if n := testutil.CollectAndCount(p.metrics.byLabel); n != want {
				t.Errorf("got %d series; want %d", n, want)
			}
			time.Sleep(11 * time.Minute)
		}
	})
}
