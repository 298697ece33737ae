package scrape

import (
	"testing"

	"github.com/divvy-collector/divvy/telemetry"
)

func TestOnlyInitialTargetsHaveAFirstScrape(t *testing.T) {
	runPool(t, defaultConfig(), func(r *runningPool) {
		f := func(want telemetry.Source) {
			t.Helper()
			if got := r.nextBatch(t).batch.Source; got != want {
				t.Errorf("the source is %d; want %d", got, want)
			}
		}

		r.sink.advanceEpoch()
		r.serveText("a:80", "m 1\n")
		r.serveText("b:80", "m 1\n")
		f(telemetry.FromFirstScrape)
		f(telemetry.FromScrape)

		r.pool.SetTargets(makeTargets("b:80"))
		f(telemetry.FromScrape)
	})
}
