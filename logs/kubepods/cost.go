package kubepods

import (
	"time"

	"github.com/divvy-collector/divvy/cluster/owner"
)

// The measured cost of following a log through the API. See docs/dev/benchmarks.md for the method.
const (
	logMemory = 40_000 // bytes
	lineCPU   = 10e-6  // seconds
)

// rateWindowMinutes is the period over which a lineRate is averaged.
const rateWindowMinutes = 10

// A lineRate measures how fast a container writes lines. Lines are counted by their own timestamps,
// so that catching up after an outage does not make a log look busy.
type lineRate struct {
	minutes [rateWindowMinutes]uint32 // lines per minute, indexed modulo rateWindowMinutes
	latest  int64                     // the last minute that was counted
	first   time.Time                 // timestamp of the oldest line; zero if there is none
}

// add counts a line. Clocks may be wrong, so a future timestamp counts as now.
func (r *lineRate) add(at, now time.Time) {
	if at.After(now) {
		at = now
	}
	if r.first.IsZero() || at.Before(r.first) {
		r.first = at
	}

	minute := at.Unix() / 60
	if minute > r.latest+rateWindowMinutes {
		r.minutes = [rateWindowMinutes]uint32{}
		r.latest = minute
	}
	for ; r.latest < minute; r.latest++ {
		r.minutes[(r.latest+1)%rateWindowMinutes] = 0
	}

	if minute > r.latest-rateWindowMinutes {
		r.minutes[minute%rateWindowMinutes]++
	}
}

// perSecond returns the recent rate in lines per second. since is when reading started.
func (r *lineRate) perSecond(since, now time.Time) float64 {
	from := now.Unix()/60 - rateWindowMinutes + 1 // the first minute that counts
	lines := 0.0
	for minute := max(from, r.latest-rateWindowMinutes+1); minute <= r.latest; minute++ {
		lines += float64(r.minutes[minute%rateWindowMinutes])
	}

	if !r.first.IsZero() && r.first.Before(since) {
		since = r.first
	}
	if windowStart := time.Unix(from*60, 0); since.Before(windowStart) {
		since = windowStart
	}
	return lines / max(now.Sub(since).Seconds(), 10)
}

// A Cost is the load that a log puts on the node that reads it.
type Cost struct {
	Key    owner.Key
	Fetch  owner.Key // as in owner.Locator
	Place  owner.Place
	Memory float64 // bytes
	CPU    float64 // seconds per second
}

// estimateCost returns the load that the log puts on this node.
func (l *containerLog) estimateCost(now time.Time) Cost {
	l.mu.Lock()
	defer l.mu.Unlock()
	return Cost{Memory: logMemory, CPU: lineCPU * l.state.rate.perSecond(l.state.since, now)}
}

// Costs returns the costs of the logs that this node reads.
func (s *Source) Costs() []Cost {
	s.mu.Lock()
	defer s.mu.Unlock()

	var costs []Cost
	now := time.Now()
	for id, x := range s.sharedLogs {
		if x.stop != nil && s.table.Owns(id) {
			c := x.log.estimateCost(now)
			locator := x.log.target.Load().locator()
			c.Key = locator.Key
			c.Fetch = locator.Fetch
			c.Place = locator.Place
			costs = append(costs, c)
		}
	}
	return costs
}

// NameOf returns the container name of the log with the given key, or "" if there is none.
func (s *Source) NameOf(key owner.Key) string {
	s.mu.Lock()
	defer s.mu.Unlock()

	for i, e := range s.list.entries {
		if e.key == key || e.fetch == key {
			return s.list.build(i).String()
		}
	}

	if x := s.sharedLogs[uint64(key)]; x != nil { // a removed log is read to its end
		return x.log.String()
	}
	return ""
}
