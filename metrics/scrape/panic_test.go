package scrape

import (
	"slices"
	"strings"
	"testing"

	"github.com/divvy-collector/divvy/telemetry"
)

// A panickySink panics for series with the label poison.
type panickySink struct{ *recorder }

func (s panickySink) Resolve(lset telemetry.Labels, md *telemetry.Metadata) telemetry.Handle {
	if lset.Has("poison") {
		panic("poisoned")
	}
	return s.recorder.Resolve(lset, md)
}

func TestPageThatCausesAPanicFailsOnlyItsScrape(t *testing.T) {
	runPool(t, defaultConfig(), func(r *runningPool) {
		r.pool.SetSink(panickySink{r.sink})
		r.pool.SetTargets(makeTargets("a:80", "b:80"))
		r.serveText("a:80", "first 1\nsecond 1\n")
		r.serveText("b:80", "first 1\n")
		r.waitForError("a:80", 2)
		r.serveText("a:80", "first 1\nnew 1\nbad{poison=\"yes\"} 1\nsecond 1\n")
		r.sink.drainBatches()
		if a, b := r.waitForError("a:80", 2), r.waitForError("b:80", 0); !strings.Contains(a, "poisoned") || b != "" {
			t.Errorf("the errors are %q and %q; want only the first", a, b)
		}
		if !slices.ContainsFunc(r.sink.drainBatches(), func(batch record) bool { return batch.reportValue("up") == "0" }) {
			t.Error("up is never 0")
		}
		r.serveText("a:80", "first 1\nnew 1\n")
		if err := r.waitForError("a:80", 2); err != "" {
			t.Errorf("the target does not recover: %s", err)
		}
	})
}
