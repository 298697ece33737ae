package autoscale

import (
	"testing"
	"time"

	"github.com/divvy-collector/divvy/telemetry/status"
)

func TestDeadEndpointStopsCountingAsABacklog(t *testing.T) {
	const day = 24 * time.Hour
	now := time.Unix(1_800_000_000, 0)
	f := func(wantMove, wantRemoval time.Duration, endpoints ...status.Endpoint) {
		t.Helper()
		move, removal := MeasureMoveBacklog(endpoints, now), MeasureRemovalBacklog(endpoints, now)
		if move != wantMove || removal != wantRemoval {
			t.Errorf("got %s and %s; want %s and %s", move, removal, wantMove, wantRemoval)
		}
	}
	deadFor := func(d time.Duration) status.Endpoint {
		return status.Endpoint{URL: "second", Behind: d, FailingSince: now.Add(-d)}
	}
	working := status.Endpoint{URL: "first", Sent: 1}

	f(time.Minute, time.Minute, working, deadFor(time.Minute))
	f(0, time.Hour, working, deadFor(time.Hour))
	f(0, 0, working, deadFor(day))
	f(0, 0, working, status.Endpoint{Behind: day, WaitsFor: "b"})
	f(day, day, working, status.Endpoint{Behind: day}) // it catches up
	f(0, day, deadFor(day))
	f(0, day, status.Endpoint{Component: "other", Sent: 1}, deadFor(day))
}
