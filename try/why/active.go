package why

// This file follows the series that writers have, which is the only evidence of renamed and derived ones.

import (
	"cmp"
	"slices"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/fleet/explain"
	"github.com/divvy-collector/divvy/pipeline/graph"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/aggregation"
	"github.com/divvy-collector/divvy/telemetry/status"
	"github.com/divvy-collector/divvy/telemetry/volume"
	"github.com/divvy-collector/divvy/try/plan"
)

// A seriesWriter is a writer that knows the series of each endpoint, with their tenants as labels.
type seriesWriter interface {
	TakeEndpointSnapshot(n int) (_ volume.Snapshot, exists bool)
}

// loadActive sets s.active.
func (s *search) loadActive() {
	s.active = map[string][][]labels.Labels{}
	for id, writer := range s.Pipeline.ComponentsAs[seriesWriter]() {
		s.active[id] = make([][]labels.Labels, len(s.components[id].Rules))
		for n := range s.active[id] {
			if snapshot, exists := writer.TakeEndpointSnapshot(n); exists {
				s.active[id][n] = snapshot.Select(s.wanted, s.query.Limit*maxFollowed)
			}
		}
	}
}

// isActive reports whether the nth endpoint of a writer has a series.
func (s *search) isActive(writer string, n int, series labels.Labels, tenant string) bool {
	series = labels.NewBuilder(series).Set(telemetry.TenantLabel, tenant).Labels()
	isSame := func(other labels.Labels) bool { return labels.Equal(series, other) }
	return n < len(s.active[writer]) && slices.ContainsFunc(s.active[writer][n], isSame)
}

// followActive follows the wanted series that the writers have, and that no examined source explains, and
// reports whether there are any. If a page has some, it stands for the other targets.
func (s *search) followActive(isOnPages bool) (isFound bool) {
	// A target keeps its series while it is down or its page is empty, and for a while after it has moved.
	isCovered, isEmpty := map[string]bool{}, map[string]bool{}
	for _, t := range s.Targets {
		isCovered[identifyTarget(t.Labels)] = isOnPages || t.Health == status.Down || !s.isOwned(t)
		isEmpty[identifyTarget(t.Labels)] = t.Health == status.Up && t.Samples == 0
	}
	for _, lset := range s.delivered {
		isCovered[identifyTarget(lset)] = true
	}

	isExplained := func(lset labels.Labels) bool {
		isFromPage := !aggregation.IsScrapeReport(lset.Get(model.MetricNameLabel))
		return isCovered[identifyTarget(lset)] || (isFromPage && isEmpty[identifyTarget(lset)])
	}

	for id, endpoints := range s.active {
		for n, list := range endpoints {
			endpoints[n] = slices.DeleteFunc(list, isExplained)
		}
		if !slices.ContainsFunc(endpoints, func(list []labels.Labels) bool { return len(list) > 0 }) {
			continue
		}

		isFound = true
		s.followEndpoints(s.components[id], endpoints)
	}
	return isFound
}

func identifyTarget(lset labels.Labels) string {
	return lset.Get(model.JobLabel) + "/" + lset.Get(model.InstanceLabel)
}

// followEndpoints follows the series of each endpoint of a writer, and says why an endpoint has fewer.
func (s *search) followEndpoints(c plan.Component, endpoints [][]labels.Labels) {
	const text = "not known: the series is derived or renamed, or its source was not examined. Its timestamps are not checked"

	isTarget := map[string]bool{}
	for _, t := range s.Targets {
		isTarget[identifyTarget(t.Labels)] = true
	}

	newActive := func(lset labels.Labels) item {
		i, at := newItem(lset, explain.SameItem), explain.Step{Stage: explain.Source}

		// A writer keeps the series of a removed target for a while.
		mayBePushed := s.report.Unseen != ""
		if !mayBePushed && lset.Has(model.InstanceLabel) && !isTarget[identifyTarget(lset)] {
			return i.withGap(at, "no target has its job and instance: a rule has changed them, or the target has just been removed")
		}
		return i.with(at, text)
	}

	longest := slices.MaxFunc(endpoints, func(a, b []labels.Labels) int { return cmp.Compare(len(a), len(b)) })
	for n, list := range endpoints {
		for _, lset := range list[:min(len(list), maxFollowed)] {
			s.deliver(newActive(lset), c, n)
		}
		if len(list) == len(longest) {
			continue
		}

		// The labels before the rules are not stored, so those of another endpoint stand in for them.
		isExplained := false
		for _, lset := range longest[:min(len(longest), maxFollowed)] {
			_, isKept := s.applyBlocks(newActive(lset), c, n, "write_relabel_config")
			isExplained = isExplained || !isKept
		}

		if !isExplained {
			at := s.at(explain.Delivery, c.ID, graph.BlockIndex{Name: "endpoint", Index: n})
			s.end(explain.Unknown, newActive(longest[0]).withGap(at, "endpoint %d lacks series that another has, whose rules differ", n+1))
		}
	}
}
