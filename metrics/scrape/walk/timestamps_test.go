package walk

import (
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
	m := &Memory{lastT: lastScrape, timestamps: map[telemetry.Handle]int64{explicitSeries: lastExplicit}}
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
