package traffic

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/prometheus/common/model"

	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/fleet/poll"
	"github.com/divvy-collector/divvy/telemetry/selector"
	"github.com/divvy-collector/divvy/telemetry/status"
	"github.com/divvy-collector/divvy/telemetry/volume"
)

// surveyTimeout limits the wait for a peer that reads each label of millions of series.
const surveyTimeout = 20 * time.Second

// SurveySeries returns the sum of all nodes' responses to q. It fails if q is invalid.
func (m *Meter) SurveySeries(ctx context.Context, q volume.SurveyQuery) (volume.Survey, []fleet.Silent, error) {
	var sum volume.Survey
	if _, err := selector.Parse(q.Selector); err != nil {
		return sum, nil, err
	}
	if len(q.Removals) > volume.MaxRemovals {
		return sum, nil, fmt.Errorf("a request can have at most %d removals", volume.MaxRemovals)
	}

	req := poll.Request{Want: poll.WantSurvey, Survey: q}
	if !q.Schedules {
		req.Timeout = surveyTimeout
	}

	polled := poll.All(ctx, m.poller, req, func() volume.Survey { return m.volume.surveySeries(q) })
	for _, part := range polled.Values() {
		sum.Add(part)
	}
	return sum, fleet.NonNil(polled.Silent), nil
}

// surveySeries returns this node's response to q.
func (m *localVolume) surveySeries(q volume.SurveyQuery) (sum volume.Survey) {
	var targets []status.Target
	if m.cfg.Targets != nil && len(q.Removals) == 0 {
		targets = m.cfg.Targets()
	}
	if q.Schedules {
		return volume.Survey{Schedules: listSchedules(targets)}
	}

	m.visitSnapshots(q.Component, func(component string, s volume.Snapshot) {
		s.TimedInstances = listTimedInstances(targets)
		sum.Add(s.Survey(component, q))
	})
	return sum
}

func listTimedInstances(targets []status.Target) map[string]map[string]bool {
	byJob := map[string]map[string]bool{}
	for _, t := range targets {
		if !t.IsTimed {
			continue
		}

		job := t.Labels.Get(model.JobLabel)
		if byJob[job] == nil {
			byJob[job] = map[string]bool{}
		}
		byJob[job][t.Labels.Get(model.InstanceLabel)] = true
	}
	return byJob
}

func listSchedules(targets []status.Target) []volume.Schedule {
	schedules := map[volume.Schedule]bool{}
	for _, t := range targets {
		s := volume.Schedule{Component: t.Component, Job: t.Labels.Get(model.JobLabel), Interval: t.Interval}
		if t.IsTimed {
			s.TimedInstance = t.Labels.Get(model.InstanceLabel)
		}
		schedules[s] = true
	}
	return slices.Collect(maps.Keys(schedules))
}
