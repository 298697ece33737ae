package scrape

import (
	"github.com/prometheus/common/model"

	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// Targets returns every target with the result of its last scrape by this pool, in the order of
// SetTargets. The caller sets Component and Clustered.
func (p *Pool) Targets() []status.Target {
	l, active := p.takeSnapshot()
	defer l.unpin()

	out := make([]status.Target, len(l.entries))
	for i, e := range l.entries {
		if a, ok := active[e.key]; ok {
			out[i] = a.status()
		} else {
			out[i] = e.buildIdentity(l.set).status()
		}
	}
	return out
}

// Summaries yields the same as Targets, but without the job, the URL and the labels of targets that
// this pool does not scrape. That is much cheaper.
func (p *Pool) Summaries(yield func(status.Target) bool) {
	l, active := p.takeSnapshot()
	defer l.unpin()

	for _, e := range l.entries {
		s := status.Target{
			Key:       e.key,
			Foreign:   e.foreign,
			Fetch:     e.fetch,
			Place:     e.place,
			Interval:  e.interval,
			Clustered: !e.isLocal,
			Own:       e.isLocal,
			Health:    status.Unknown,
		}
		if a, ok := active[e.key]; ok {
			s = a.status()
		}

		if !yield(s) {
			return
		}
	}
}

// takeSnapshot returns the pinned list and its active targets.
func (p *Pool) takeSnapshot() (*targetList, map[owner.Key]targetSnapshot) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.inventory.list.pin(), p.active.takeSnapshot()
}

func (a targetSnapshot) status() status.Target {
	s := a.id.status()
	a.statusMu.Lock()
	s.Scrape = a.recent.Last()
	s.Cause = a.cause
	s.IsTimed = a.isTimed
	a.statusMu.Unlock()

	if s.Err != "" {
		s.Health = status.Down
	} else if !s.At.IsZero() {
		s.Health = status.Up
		s.WireBytes = a.size
	}
	return s
}

// Costs returns the costs of the targets that this pool has scraped or rejected. Shared is set if
// nodes can share a target; the caller determines whether they do.
func (p *Pool) Costs() []status.Cost {
	l, active := p.takeSnapshot()
	defer l.unpin()

	var costs []status.Cost
	for _, e := range l.entries {
		t, ok := active[e.key]
		if !ok {
			continue
		}

		t.statusMu.Lock()
		series := t.recent.Size()
		t.statusMu.Unlock()
		if series <= 0 && t.rejectedBytes == 0 {
			continue
		}

		cost := status.Cost{
			Key:              t.id.key,
			Foreign:          t.id.foreign,
			Fetch:            t.id.fetch,
			Place:            t.id.place,
			Shared:           t.id.localNode == "",
			Series:           series,
			SamplesPerSecond: float64(series) / t.id.Interval.Seconds(),
		}
		if t.rejectedBytes > 0 {
			cost.RejectedBytes = t.rejectedBytes
			cost.Interval = t.id.Interval
		}
		costs = append(costs, cost)
	}
	return costs
}

// status returns the status of a target that was never scraped. Clustered is set if nodes can share
// it; the caller determines whether they do.
func (id *identity) status() status.Target {
	return status.Target{
		Key:       id.key,
		Foreign:   id.foreign,
		Fetch:     id.fetch,
		Place:     id.place,
		Job:       id.Labels.Get(model.JobLabel),
		URL:       id.Shown,
		Labels:    id.shown,
		Interval:  id.Interval,
		Clustered: id.localNode == "",
		Own:       id.localNode != "",
		Health:    status.Unknown,
	}
}

// Scrapes returns the recent scrapes of a target by this pool, the oldest
// first; none if there is no such target, or it was never scraped here.
func (p *Pool) Scrapes(key owner.Key) []status.Scrape {
	p.mu.Lock()
	t := p.active.byKey[key]
	p.mu.Unlock()
	if t == nil {
		return nil
	}

	t.statusMu.Lock()
	defer t.statusMu.Unlock()
	return t.recent.List()
}

// Discovered returns the labels of a target from SetTargets, with secrets redacted, or false if
// there is no such target.
func (p *Pool) Discovered(key owner.Key) (telemetry.Labels, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	e, ok := p.inventory.list.find(key)
	return status.HideLabels(e.found), ok
}
