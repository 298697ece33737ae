package autoscale

import (
	"fmt"
	"time"

	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// backlogAfter is the time in a queue from which data counts as a backlog.
const backlogAfter = 5 * time.Second

// MeasureFixed records the memory that this node needs without shared targets. The caller calls it
// once, just before the node first serves.
func (m *Monitor) MeasureFixed() {
	if m.cfg.Limit <= 0 {
		return
	}

	m.cfg.Collect()
	m.baseBytes.Store(m.cfg.Heap() - m.estimateUnshared(m.cfg.Costs()))
}

// estimateUnshared returns the part of the fixed memory that changes while the node runs: its lists
// of targets, and the series of the targets that it does not share.
func (m *Monitor) estimateUnshared(costs []status.Cost) int64 {
	bytes := int64(m.cfg.Listed()) * listedTargetBytes
	for _, c := range costs {
		if !c.Shared {
			bytes += int64(c.Series) * minSeriesBytes
		}
	}
	return bytes
}

// MeasurePressure returns the heap that the targets of this node require, as a fraction of the heap
// at which it rejects new series. It is 0 without a limit.
func (m *Monitor) MeasurePressure() float64 {
	u := m.measureUsage()
	return u.computePressure()
}

// measureUsage returns the current usage of this node.
func (m *Monitor) measureUsage() usage {
	if m.cfg.Limit <= 0 {
		return usage{}
	}

	now := time.Now().Round(0)
	view := m.cfg.View.Load()
	costs := m.cfg.Costs()

	u := usage{Limit: m.cfg.Limit, Heap: m.cfg.Heap(), Served: m.measureServed(view, now)}
	u.Fixed = min(max(m.baseBytes.Load()+m.estimateUnshared(costs), 0), u.Heap)

	var owned []status.Cost
	for _, c := range costs {
		if member, ok := view.OwnerOf(c.Locator(), now); ok && c.Shared && m.isSelf(member) {
			owned = append(owned, c)
		}
	}
	u.addTargets(owned)

	m.mu.Lock()
	m.mostSeries = max(m.mostSeries, u.Series)
	u.MostSeries = m.mostSeries
	m.mu.Unlock()

	if u.Served <= 0 {
		u.Obstacle = m.cfg.Self + " does not serve"
	} else if m.cfg.Behind() >= backlogAfter {
		u.Obstacle = fmt.Sprintf("%s has a backlog for a receiver", m.cfg.Self)
	}
	return u
}

// measureServed returns for how long this node has served, or 0 if it does not serve.
func (m *Monitor) measureServed(view owner.View, now time.Time) time.Duration {
	for _, member := range view.Members() {
		if m.isSelf(member) && member.Serves(now) {
			return now.Sub(member.From)
		}
	}
	return 0
}

func (m *Monitor) isSelf(member owner.Member) bool { return member.Name == m.cfg.Self && !member.Peer }
