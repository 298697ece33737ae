package scrape

import (
	"time"

	"github.com/divvy-collector/divvy/metrics/scrape/scrapecache"
)

// Pages are parsed in three lanes, each with its own walks, so that a page never waits long for a much
// slower one. A page that exceeds the time limit of its lane starts again in the next. The limit of the last
// lane is the target's timeout. The goroutine of the fetch.Loop uses only the first lane.

// A lane is an index of laneLimits, or lastLane.
type lane int

const lastLane = lane(len(laneLimits))

// laneLimits are enough for about 50,000 and 500,000 new series, and for many more known ones.
var laneLimits = [...]time.Duration{100 * time.Millisecond, time.Second}

// chooseLane returns the lane for a target whose last page took the given time. The margin avoids wasted
// attempts.
func chooseLane(took time.Duration) lane {
	for i, limit := range laneLimits {
		if took <= limit/2 {
			return lane(i)
		}
	}
	return lastLane
}

// limitVisit sets the deadline of a visit that begins at start.
func (l lane) limitVisit(v *scrapecache.Visit, start time.Time) {
	limit := v.Target.Timeout
	v.CanRepeat = l < lastLane
	if v.CanRepeat {
		limit = laneLimits[l]
	}
	v.Deadline = start.Add(limit)
}

// findWalks returns the idle walks of a lane.
func (c *Commons) findWalks(l lane) chan *scrapecache.Walk {
	if l == 0 {
		return c.walks
	}
	return c.slowWalks[l-1]
}
