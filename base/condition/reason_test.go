package condition

import (
	"testing"
	"time"
)

func TestReasonOmitsWhatDiffersBetweenItems(t *testing.T) {
	f := func(want string, texts ...string) {
		t.Helper()
		for _, text := range texts {
			if got := FindReason(text); got != want {
				t.Errorf("%q has the reason %q, want %q", text, got, want)
			}
		}
	}

	f("eof", "EOF")
	f("out of bounds", "out of bounds", "out of bounds: orders", "out of bounds: a_b\nout of order", "out of bounds; out of bounds")
	f("err-mimir-label-value-too-long", `received a series 'up' with a long value (err-mimir-label-value-too-long). To adjust`)
	f("out of order sample", `maxFailure (quorum), addr=10.0.0.1:9095 desc = user=a: err: out of order sample. timestamp=1, series={a="b c"}`)
	f("entry for stream has timestamp too old", `entry for stream '{app="a} b"}' has timestamp too old: 2026-01-01T00:00:00Z`)
	f("label value too long", `label value too long: "select all from`, `label value too long: {query="select all`)
	f("server returned http status unauthorized", "server returned HTTP status 401 Unauthorized")
}

func TestFrequentCauseHidesNoOther(t *testing.T) {
	start := time.Now()
	list := Causes{}.With(Cause{Reason: "rare", Count: 1, Latest: start}, time.Hour)
	for i := range 100 {
		list = list.With(Cause{Reason: "frequent", Count: 2, Latest: start.Add(time.Duration(i) * time.Second)}, time.Hour)
	}

	if len(list) != 2 || list[1].Count != 200 || !list[1].Since.Equal(start) {
		t.Errorf("got %+v", list)
	}
	if recent := list.ListRecent(start.Add(EventPeriod)); len(recent) != 1 {
		t.Errorf("recent causes: %+v; want only the frequent one", recent)
	}
}
