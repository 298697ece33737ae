package hosts

import (
	"cmp"
	"maps"
	"slices"

	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// A Summary is the part of an agent's status that any client may read. Like the agent's metrics it has
// numbers, codes and the IDs of components, but no label, path, URL or error.
type Summary struct {
	Node     fleet.Node      `json:"node"`
	Problems []fleet.Problem `json:"problems"`
}

// Summarise returns the Summary of a node without a cluster. It copies single fields, so that a new one
// does not become public.
func Summarise(f fleet.Status) Summary {
	n := f.Nodes[0]
	s := Summary{Problems: []fleet.Problem{}}
	s.Node = fleet.Node{
		Stage:   n.Stage,
		From:    n.From,
		Config:  fleet.Configuration{Hash: n.Config.Hash, Loaded: n.Config.Loaded},
		Awaited: slices.Concat(n.Awaited, f.ListSuspectedDeadEnds()),
		Flows:   n.Flows,
		Load:    fleet.Load{Owned: n.Load.Owned, Failing: n.Load.Failing},
		Jobs:    sumByComponent(n.Jobs),
	}

	// The hash of a short block could reveal its text.
	s.Node.Config.Components = map[string]string{}
	for id := range n.Config.Components {
		s.Node.Config.Components[id] = ""
	}

	for _, q := range n.Queues {
		s.Node.Queues = append(s.Node.Queues, status.Endpoint{Component: q.Component, Waited: q.Delay(), FailingSince: q.FailingSince})
	}
	for _, p := range f.Problems {
		s.Problems = append(s.Problems, fleet.Problem{
			Code:      p.Code,
			Severity:  p.Severity,
			Component: p.Component,
			Status:    p.Status,
			Count:     p.Count,
			Since:     p.Since,
		})
	}
	return s
}

// sumByComponent returns one job for each component, because the name of a job may be that of a pod.
func sumByComponent(jobs []fleet.Job) []fleet.Job {
	sums := map[string]fleet.Job{}
	for _, j := range jobs {
		sum := cmp.Or(sums[j.Component], fleet.Job{Component: j.Component, IsLog: j.IsLog})
		if !j.IsLog {
			sum.Name = j.Component
		}

		sum.Counts = fleet.Counts{Up: sum.Up + j.Up, Down: sum.Down + j.Down, Unknown: sum.Unknown + j.Unknown}
		sum.Samples += j.Samples
		sum.Emptied += j.Emptied
		sums[j.Component] = sum
	}
	return fleet.NonNil(slices.SortedFunc(maps.Values(sums), func(a, b fleet.Job) int { return cmp.Compare(a.Component, b.Component) }))
}
