package deliver

import (
	"math"
	"sync/atomic"
	"time"
)

// A senderStats is what the senders of an endpoint did, mostly since the last look.
type senderStats struct {
	busy      atomic.Int64 // nanoseconds that they spent on requests, and waiting to make them again
	delivered atomic.Int64 // items that were taken
	senders   atomic.Int64 // lanes that are being delivered

	// These are totals.
	retried  atomic.Int64 // requests that failed and were to be made again
	rejected atomic.Int64 // requests that were refused
}

// LookEvery is how often Lanes is to be asked.
const LookEvery = 10 * time.Second

// Senders returns the number of lanes that are being delivered.
func (e *Endpoint) Senders() int { return int(e.load.senders.Load()) }

// Lanes returns how many lanes to write records for from now on. lanes is how
// many it is now, least and most bound it, and before is the backlog that the last
// call returned.
func (e *Endpoint) Lanes(lanes, minLanes, maxLanes int, before int64) (next int, backlog int64) {
	backlog = e.queue.Stats().Items
	senders, delivered := max(1, e.Senders()), e.load.delivered.Swap(0)
	return nextLanes(scalingInput{
		Lanes:     lanes,
		Min:       minLanes,
		Max:       maxLanes,
		Senders:   senders,
		Backlog:   backlog,
		Before:    before,
		Delivered: delivered,
		Capacity:  int64(e.settings.Load().Capacity),
		Busy:      float64(e.load.busy.Swap(0)) / float64(LookEvery) / float64(senders),
		Failing:   delivered == 0 && e.health.countFailures() > 0,
	}), backlog
}

// A scalingInput is what the number of lanes is decided from.
type scalingInput struct {
	Lanes, Min, Max int     // lanes that items are written for, and its bounds
	Senders         int     // lanes that are being delivered; they lag behind a change
	Backlog, Before int64   // items that wait, now and at the last look
	Delivered       int64   // items since the last look
	Capacity        int64   // items that one lane reads ahead
	Busy            float64 // part of the time that the senders spent sending or waiting to send again, 0 to 1
	Failing         bool    // the receiver takes nothing
}

// headroom is how much faster than what comes the senders are to be, so that a
// backlog gets smaller.
const headroom = 1.25

// nextLanes returns the number of lanes to write from now on. More senders help
// where those there are have no time left and yet the backlog grows: then it is as
// many as what comes needs at the rate of each. A receiver that fails is not asked
// by more of them. Fewer do where they idle: every lane has blocks of its own, and
// small blocks compress badly.
func nextLanes(p scalingInput) int {
	n := p.Lanes
	switch {
	case p.Failing:
	case p.Busy > 0.8 && p.Backlog > p.Capacity && p.Backlog >= p.Before && p.Delivered > 0:
		incoming := p.Backlog - p.Before + p.Delivered
		n = max(n, int(math.Ceil(headroom*float64(p.Senders)*float64(incoming)/float64(p.Delivered))))
	case p.Busy < 0.2 && p.Backlog < p.Capacity:
		n /= 2
	}
	return max(p.Min, min(n, p.Max))
}
