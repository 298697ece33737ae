package autoscale

import (
	"cmp"
	"fmt"
	"time"

	"github.com/divvy-collector/divvy/base/humanize"
)

// A Result is the number of nodes that a cluster needs, in the form that users see.
type Result struct {
	Needed int    `json:"needed"` // including a spare node
	Nodes  int    `json:"nodes"`  // that serve
	Reason string `json:"reason"`

	RoomBytes   int64 `json:"roomBytes"`   // memory that a node offers for series
	SeriesBytes int64 `json:"seriesBytes"` // memory of one series
}

// Predict returns the number of nodes that this cluster would need for other targets, or 0 if its
// nodes have no room.
func (r Result) Predict(series float64) int {
	if r.RoomBytes <= 0 {
		return 0
	}
	return countNodes(series*float64(r.SeriesBytes), float64(r.RoomBytes))
}

// A signal is a Result with the state that the next decision needs.
type signal struct {
	Result
	At      time.Time `json:"at"`                // zero: there is no signal
	Unknown string    `json:"unknown,omitempty"` // why the Result is not valid

	Members  uint64    `json:"members,string"` // see cluster
	SettleAt time.Time `json:"settleAt"`       // until then, heaps may have the series of other nodes
	FallAt   time.Time `json:"fallAt"`         // the earliest time of the next decrease

	// The current run of rejections.
	RaiseAt  time.Time `json:"raiseAt,omitzero"`   // from then on it raises the signal; zero: there is no run
	MostLive int       `json:"mostLive,omitempty"` // the largest size of the cluster during it

	// Rejections have shown that FloorSeries need Floor nodes, although the demand needs fewer.
	Floor       int     `json:"floor,omitempty"`
	FloorSeries float64 `json:"floorSeries,omitempty"`
}

// A cluster is the result of a poll.
type cluster struct {
	now     time.Time
	usages  []usage  // of the nodes that have responded
	silent  []string // the other nodes
	serving int      // number of nodes that serve
	members uint64   // digest of their incarnations
	quorum  int      // see owner.Quorum

	period time.Duration // between two plans of load balancing, normally a minute
	settle time.Duration // from a move until the new owners have scraped their targets
}

// countLive returns the number of nodes, including the ones that do not serve.
func (c cluster) countLive() int { return len(c.usages) + len(c.silent) }

// floorTolerance is the fraction of signal.FloorSeries below which the floor ends.
const floorTolerance = 0.9

// decide returns the signal that follows last. All nodes have a limit.
func decide(last signal, c cluster) signal {
	t := sumUsage(c.usages)
	s := last
	s.At = c.now
	s.Unknown = ""
	s.Needed = cmp.Or(last.Needed, c.countLive())
	s.Needed = max(s.Needed, max(c.quorum, 1)+1)

	s.observeMembers(c)
	s.observeRejections(c, t)
	if !t.hasRoom() {
		s.RoomBytes = 0
		s.Reason = "more nodes cannot help: the memory that every node needs leaves no room for series; raise the memory limit"
		s.postponeFall(c.now.Add(c.period))
		return s
	}

	demand := s.estimateDemand(c, t)
	s.raise(c, t, countNodes(demand, t.room))

	// The margin keeps a demand near a boundary from moving the signal up and down.
	margin := min(demand/10, t.room/2)
	least := max(countNodes(demand+margin, t.room), c.quorum+1, s.Floor)
	obstacle := findObstacle(c, t)
	if least >= s.Needed || obstacle != "" {
		s.postponeFall(c.now.Add(c.period))
	} else if !c.now.Before(s.FallAt) {
		s.Needed--
		s.postponeFall(c.now.Add(c.period))
	}

	s.Reason = s.describe(t, least, obstacle)
	return s
}

// postponeFall prevents a decrease before the given time.
func (s *signal) postponeFall(until time.Time) {
	if until.After(s.FallAt) {
		s.FallAt = until
	}
}

// observeMembers starts a waiting period if the serving nodes have changed.
func (s *signal) observeMembers(c cluster) {
	hasChanged := c.members != s.Members || s.Nodes == 0
	isScaledDown := c.serving < s.Nodes && c.serving >= s.Needed
	s.Members = c.members
	s.Nodes = c.serving

	switch {
	case !hasChanged:
	case isScaledDown: // no remaining node has lost a target
		s.postponeFall(c.now.Add(max(c.period, c.settle)))
	default:
		s.SettleAt = c.now.Add(3 * max(c.period, c.settle))
		s.postponeFall(s.SettleAt)
	}
}

// observeRejections sets the time from which rejections count as lasting. Until then, load
// balancing or a new node may end them.
func (s *signal) observeRejections(c cluster, t totals) {
	timeout := c.period * 3 / 2
	switch {
	case t.rejectedTargets == 0:
		s.RaiseAt = time.Time{}
		s.MostLive = 0
	case s.RaiseAt.IsZero():
		s.RaiseAt = c.now.Add(timeout)
		s.MostLive = c.countLive()
	case c.countLive() > s.MostLive: // the former owners need time to release their series
		s.RaiseAt = c.now.Add(max(timeout, 3*c.settle))
		s.MostLive = c.countLive()
	}

	if t.countOffered() < floorTolerance*s.FloorSeries && !c.now.Before(s.SettleAt) {
		s.Floor = 0
		s.FloorSeries = 0
	}
}

// estimateDemand returns the bytes that all targets need, and records the sizes that it has used.
func (s *signal) estimateDemand(c cluster, t totals) float64 {
	s.RoomBytes = int64(t.room)
	measured := int64(t.measureSeriesBytes())
	if !c.now.Before(s.SettleAt) {
		s.SeriesBytes = measured
		return t.held + t.rejectedSeries*float64(s.SeriesBytes)
	}

	// Former owners still hold series, so the heaps overstate the demand.
	s.SeriesBytes = min(measured, cmp.Or(s.SeriesBytes, measured))
	return min(t.held, t.series*float64(s.SeriesBytes)) + t.rejectedSeries*float64(s.SeriesBytes)
}

// raise increases the signal to the computed number of nodes, and further if rejections last.
func (s *signal) raise(c cluster, t totals, computed int) {
	s.Needed = max(s.Needed, computed)

	live := c.countLive()
	isLasting := !s.RaiseAt.IsZero() && !c.now.Before(s.RaiseAt)
	isFutile := live >= 2*computed // the rejected targets probably cannot move
	if !isLasting || isFutile || s.Needed > live {
		return
	}

	s.Needed = live + live/10 + 1 // an HPA ignores a difference of up to a tenth
	s.Floor = s.Needed
	s.FloorSeries = t.countOffered()
}

// findObstacle returns the reason why no node may be removed, or "".
func findObstacle(c cluster, t totals) string {
	switch {
	case len(c.silent) > 0:
		return c.silent[0] + " does not report its memory"
	case t.obstacle != "":
		return t.obstacle
	case t.isAnyFull || t.rejectedTargets > 0:
		return "a node is full"
	}
	return ""
}

// describe returns the reason for the signal. least is the value to which it may fall.
func (s *signal) describe(t totals, least int, obstacle string) string {
	switch {
	case t.rejectedTargets > 0:
		return formatTargets(t.rejectedTargets) + " rejected for memory"
	case t.oversizedTargets > 0:
		return "more nodes cannot help: " + formatTargets(t.oversizedTargets) + " too large for the memory of a node"
	case least < s.Needed && obstacle != "":
		return fmt.Sprintf("%d nodes would do, but %s", least, obstacle)
	case least < s.Needed && s.At.Before(s.SettleAt):
		return "nodes have just joined or left"
	case least < s.Needed:
		return fmt.Sprintf("the number falls to %d, by one node at a time", least)
	case s.Floor == s.Needed:
		return "fewer nodes have rejected targets at this load"
	}
	return fmt.Sprintf("%d nodes hold the load, also if one of them fails", s.Needed)
}

// formatTargets returns a number of targets with its verb, such as "2 targets are".
func formatTargets(n int) string {
	return fmt.Sprintf("%d %s", n, humanize.Verb(n, "target is", "targets are"))
}

// mergeSignals returns the signal from which a decision continues: the latest one, with the largest
// value among the recent ones. They differ if two nodes have polled, as during a partition.
func mergeSignals(signals []signal, recent time.Duration) (merged signal) {
	for _, s := range signals {
		if s.At.After(merged.At) {
			merged = s
		}
	}

	for _, s := range signals {
		if merged.At.Sub(s.At) < recent {
			merged.Needed = max(merged.Needed, s.Needed)
		}
	}
	return merged
}
