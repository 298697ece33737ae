package scrapecache

import (
	"strings"
	"testing"

	"github.com/divvy-collector/divvy/telemetry"
)

func TestTimestampsMustIncrease(t *testing.T) {
	const (
		explicitSeries telemetry.Handle = 1 // its last sample had a timestamp of its own
		trackedSeries  telemetry.Handle = 2 // its last sample had the time of the last scrape
		unknownSeries  telemetry.Handle = 3

		lastExplicit = 10 // Unix ms, as are all times here
		lastScrape   = 50
	)
	c := newTimestampChecker()
	m := &Cache{lastT: lastScrape, timestamps: map[telemetry.Handle]int64{explicitSeries: lastExplicit}}
	f := func(e entry, ts int64, want bool) {
		t.Helper()
		if got := c.tryAdvance(m, &e, ts); got != want {
			t.Errorf("series %d at %d: accepted is %t", e.handle, ts, got)
		}
	}

	const accepted, rejected = true, false

	// A timestamp must be later than the cached one, and than the earlier ones of the same pass.
	f(entry{handle: explicitSeries}, lastExplicit, rejected)
	f(entry{handle: explicitSeries}, lastExplicit+10, accepted)
	f(entry{handle: explicitSeries}, lastExplicit+5, rejected)

	// The timestamps of a discarded pass do not count.
	c.discardPass()
	f(entry{handle: explicitSeries}, lastExplicit+5, accepted)

	// The time of the last scrape bounds only the series that had a sample at that time.
	f(entry{handle: trackedSeries, flags: tracked}, lastScrape, rejected)
	f(entry{handle: unknownSeries}, lastScrape, accepted)
}

func TestRepeatedSampleKeepsItsSeries(t *testing.T) {
	rules := defaultRules()
	rules.TrackTimestamps = true
	sink := newRecorder()
	w := newTestWalk(rules, sink)

	f := func(page, want string) {
		t.Helper()
		lines, _ := scrapeAndCommit(w, sink, page, mediaText)
		if got := strings.Join(lines, "; "); got != want || w.OutOfOrder > 0 {
			t.Errorf("%q: got %q and %d samples out of order, want %q", page, got, w.OutOfOrder, want)
		}
	}

	const series = `{__name__="x", instance="a:80", job="j"}`
	f("x 1 1000\n", series+" 1 @1000")
	f("x 1 1000\n", "")
	f("x 2 2000\n", series+" 2 @2000")
	f("x 2 2000\n", "")
	f("# no series\n", series+" stale")

	// A reload that ends the tracking keeps the series too.
	f("x 3 90000\n", series+" 3 @90000")
	w.visit.Rules.TrackTimestamps = false
	w.visit.Generation++
	f("x 4 91000\n", series+" 4 @91000")
}
