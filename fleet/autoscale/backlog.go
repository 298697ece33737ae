package autoscale

import (
	"slices"
	"time"

	"github.com/divvy-collector/divvy/telemetry/status"
)

const (
	// moveOutage is the length of an outage from which targets move despite it. A move loses no
	// data, but makes the nodes deliver their backlogs in turn, so short outages are waited out.
	moveOutage = 15 * time.Minute

	// removalOutage is the length of an outage from which nodes are removed despite it. It is long,
	// because the backlog of a removed node is lost if no peer has room for it.
	removalOutage = 24 * time.Hour
)

// MeasureMoveBacklog returns the age of the oldest backlog for which balancing waits.
func MeasureMoveBacklog(endpoints []status.Endpoint, now time.Time) (behind time.Duration) {
	for _, e := range endpoints {
		if measureOutage(e, now) < moveOutage {
			behind = max(behind, e.Behind)
		}
	}
	return behind
}

// MeasureRemovalBacklog returns the age of the oldest backlog for which scaling in waits. The
// backlog of a dead endpoint still counts unless its component delivers to another one.
func MeasureRemovalBacklog(endpoints []status.Endpoint, now time.Time) (behind time.Duration) {
	for _, e := range endpoints {
		isAlternative := func(other status.Endpoint) bool {
			isWorking := other.Sent > 0 && measureOutage(other, now) == 0
			return isWorking && other.Component == e.Component && other.URL != e.URL
		}

		if measureOutage(e, now) < removalOutage || !slices.ContainsFunc(endpoints, isAlternative) {
			behind = max(behind, e.Behind)
		}
	}
	return behind
}

// measureOutage returns for how long an endpoint has delivered nothing, or 0.
func measureOutage(e status.Endpoint, now time.Time) (outage time.Duration) {
	if !e.FailingSince.IsZero() {
		outage = now.Sub(e.FailingSince)
	}

	// A queue that waits for a peer sends no data that could fail. If the receiver works, the
	// backlog of that peer counts.
	if e.WaitsFor != "" {
		outage = max(outage, e.Behind)
	}
	return outage
}
