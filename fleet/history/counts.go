package history

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/common/model"

	"github.com/divvy-collector/divvy/fleet/poll"
	"github.com/divvy-collector/divvy/fleet/targets"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// settleTime is how long after a start or a change of owners a node may lack some of its inputs.
const settleTime = 30 * time.Second

// A jobKey identifies the targets, or the logs, with one job label.
type jobKey struct {
	Name  string `json:"name"`
	IsLog bool   `json:"log,omitempty"`
}

// A jobCount describes a job on one node, or on all.
type jobCount struct {
	jobKey
	Inputs   int     `json:"inputs"`            // targets or logs
	Measured int     `json:"measured"`          // inputs whose volume is known
	Down     int     `json:"down,omitempty"`    // targets whose scrapes fail
	Volume   float64 `json:"volume"`            // series that the rules keep, or lines per second
	IsLocal  bool    `json:"isLocal,omitempty"` // some inputs would not move to another node
}

// nodeJobs is the response to a request for the jobs of a node.
type nodeJobs struct {
	Jobs      []jobCount `json:"jobs"`
	IsWorking bool       `json:"working"` // its components run, and the cluster lets them
	IsSettled bool       `json:"settled"` // see settleTime

	NeedsVerdict bool `json:"needsVerdict,omitempty"` // see Config
}

// A jobCounter counts the jobs of this node. It is safe for concurrent use.
type jobCounter struct {
	cfg       Config
	started   time.Time
	isStopped atomic.Bool

	mu       sync.Mutex
	logs     []jobCount // at listedAt
	lines    map[logID]int64
	listedAt time.Time
}

type logID struct{ component, name string }

func (c *jobCounter) countJobs() nodeJobs {
	jobs := slices.Concat(countTargets(c.cfg.Targets()), c.countLogs())

	view := c.cfg.View.Load()
	now := c.cfg.Now()
	isMoving := len(view.EffectiveTimes(now.Add(-settleTime), now.Add(maxSkew))) > 0
	return nodeJobs{
		Jobs:      jobs,
		IsWorking: !c.isStopped.Load() && view.Admits(now),
		IsSettled: !isMoving && now.Sub(c.started) >= settleTime,

		NeedsVerdict: c.cfg.NeedsVerdict(),
	}
}

// A jobTable adds up counts by job.
type jobTable map[jobKey]jobCount

func (t jobTable) add(c jobCount) {
	sum := t[c.jobKey]
	c.Inputs += sum.Inputs
	c.Measured += sum.Measured
	c.Down += sum.Down
	c.Volume += sum.Volume
	c.IsLocal = c.IsLocal || sum.IsLocal
	t[c.jobKey] = c
}

func countTargets(owned []*status.Target) []jobCount {
	table := jobTable{}
	for _, t := range owned {
		c := jobCount{Name: targets.NameJob(t), Inputs: 1, IsLocal: !t.Clustered}
		switch t.Health {
		case status.Up:
			c.Measured = 1
			c.Volume = float64(t.Kept)
		case status.Down:
			c.Down = 1
		}
		table.add(c)
	}
	return slices.Collect(maps.Values(table))
}

// countLogs returns the jobs of logs, with their rates since the previous call.
func (c *jobCounter) countLogs() []jobCount {
	sources, at := c.cfg.Sources()

	c.mu.Lock()
	defer c.mu.Unlock()
	span := at.Sub(c.listedAt)
	if span.Abs() < roundInterval/2 { // a second node polls, or the list is cached
		return c.logs
	}

	table := jobTable{}
	lines := map[logID]int64{}
	for _, s := range sources {
		job := jobCount{Name: s.Labels.Get(model.JobLabel), IsLog: true, Inputs: 1, IsLocal: s.Since.IsZero()}
		if job.Name == "" || s.IsMissing {
			continue
		}

		id := logID{s.Component, s.Name}
		lines[id] = s.Lines

		// A log that fails or is behind is not read at the rate at which it is written.
		isCurrent := s.Err == "" && s.Lag < status.LateSource
		if isCurrent && span > 0 && span <= maxRoundGap {
			added := s.Lines - c.lines[id]
			if added < 0 { // the count has started again
				added = s.Lines
			}
			job.Measured = 1
			job.Volume = float64(added) / span.Seconds()
		}
		table.add(job)
	}

	c.logs = slices.Collect(maps.Values(table))
	c.lines = lines
	c.listedAt = at
	return c.logs
}

// A sample holds the jobs of the fleet at one time. The zero value allows no conclusion.
type sample struct {
	at      time.Time
	jobs    jobTable
	nodes   []string
	holders map[jobKey]string // the node with the largest part of each job that has local inputs

	isComplete bool // every node has counted its jobs
	isSettled  bool // on every node
}

func newSample(polled poll.Result[nodeJobs], now time.Time) sample {
	s := sample{at: now, jobs: jobTable{}, holders: map[jobKey]string{}, isComplete: len(polled.Silent) == 0, isSettled: true}
	largest := map[jobKey]float64{}
	for _, r := range polled.Responses {
		s.nodes = append(s.nodes, r.Node)
		s.isComplete = s.isComplete && r.Value.IsWorking
		s.isSettled = s.isSettled && r.Value.IsSettled

		for _, c := range r.Value.Jobs {
			s.jobs.add(c)
			if c.IsLocal && c.Volume >= largest[c.jobKey] {
				largest[c.jobKey] = c.Volume
				s.holders[c.jobKey] = r.Node
			}
		}
	}
	return s
}
