package scrape

import (
	"errors"
	"fmt"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/common/model"

	"github.com/divvy-collector/divvy/fleet/owner"
	"github.com/divvy-collector/divvy/metrics/scrape/walk"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// observeScrape records the outcome of a scrape in the target's recent scrapes, the metrics and the
// logs.
func (s *settings) observeScrape(t *target, j *job, start time.Time, r walk.Result) {
	m := s.metrics
	record := status.Scrape{
		Slot: j.slot, At: start.Round(0), Duration: r.Took,
		Bytes: r.Bytes, Samples: r.Total, Kept: r.Added,
	}
	if r.Err != nil {
		record.Err = status.HidePasswords(r.Err.Error())
		s.log.Debug("scrape failed", "target", j.id.Shown, "err", record.Err)
		s.failures.logFailure(s.cfg.JobName, j.id.Shown, record.Err)
	}
	t.statusMu.Lock()
	last := t.lastStart
	t.lastStart = start
	t.recent.Add(record)
	t.statusMu.Unlock()
	if !last.IsZero() {
		seconds, label := start.Sub(last).Seconds(), j.id.Interval.String()
		m.interval.WithLabelValues(label).Observe(seconds)
		m.intervalHisto.WithLabelValues(label).Observe(seconds)
	}
	if s.cfg.ExtraMetrics {
		m.duration.Observe(time.Since(start).Seconds())
	}
	s.countRejected(t, j, &r)
	s.countForwarded(j, &r)
	s.recordInLedger(j.id, &r)
}

// countRejected counts rejected samples. It logs the first series once per target, because a faulty
// exposition repeats with every scrape.
func (s *settings) countRejected(t *target, j *job, r *walk.Result) {
	m := s.metrics
	m.seriesLimit.Add(float64(r.Limited))
	m.duplicates.Add(float64(r.Duplicates))
	m.outOfOrder.Add(float64(r.OutOfOrder))
	m.outOfBounds.Add(float64(r.OutOfBounds))
	m.exemplarOrder.Add(float64(r.ExemplarsOutOfOrder))
	if r.Duplicates+r.OutOfOrder+r.OutOfBounds == 0 {
		return
	}
	t.statusMu.Lock()
	known := t.loggedRejection
	t.loggedRejection = true
	t.statusMu.Unlock()
	if !known {
		s.log.Warn("samples rejected; later ones of this target are counted, not logged", "target", j.id.Shown,
			"series", fmt.Sprintf("%.200s", r.Refused), "duplicates", r.Duplicates,
			"out_of_order", r.OutOfOrder, "too_far_ahead", r.OutOfBounds)
	}
}

// countForwarded counts the samples that the sink accepted and the limits that failed the scrape.
// It logs lost scrapes and cache damage.
func (s *settings) countForwarded(j *job, r *walk.Result) {
	m := s.metrics
	m.forwarded.Add(float64(r.Forwarded))
	s.cfg.Flow.Add(r.Forwarded)
	if r.Latency > 0 {
		m.latency.Observe(r.Latency.Seconds())
	}
	if r.Lost != nil {
		s.log.Error("scrape lost: receivers did not accept its samples", "target", j.id.Shown, "err", r.Lost)
	}
	if r.Damaged > 0 {
		m.cacheDamaged.Add(float64(r.Damaged))
		s.log.Error("cached lines of a target were wrong and have been rebuilt", "target", j.id.Shown, "lines", r.Damaged)
	}
	for _, l := range []struct {
		hit     bool
		counter prometheus.Counter
	}{
		{r.LabelLimit, m.labelLimit},
		{r.SampleLimit, m.sampleLimit},
		{r.BucketLimit, m.bucketLimit},
		{r.Bytes < 0, m.bodyLimit},
		{errors.Is(r.Err, errOverdue), m.slotsDiscarded},
	} {
		if l.hit {
			l.counter.Inc()
		}
	}
}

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
			Key: e.key, Foreign: e.foreign, Fetch: e.fetch, Place: e.place, Interval: e.interval,
			Clustered: !e.isLocal, Own: e.isLocal, Health: status.Unknown,
		}
		if a, ok := active[e.key]; ok {
			s = a.status()
		}
		if !yield(s) {
			return
		}
	}
}

// An activeTarget is a target with its identity, for use without the pool's mu.
type activeTarget struct {
	*target
	id   *identity
	size int
}

// takeSnapshot returns the pinned list and its active targets.
func (p *Pool) takeSnapshot() (*targetList, map[owner.Key]activeTarget) {
	p.mu.Lock()
	defer p.mu.Unlock()
	active := make(map[owner.Key]activeTarget, len(p.targets))
	for key, t := range p.targets {
		if !t.isGone() {
			active[key] = activeTarget{t, t.id, t.size}
		}
	}
	return p.list.pin(), active
}

func (a activeTarget) status() status.Target {
	s := a.id.status()
	a.statusMu.Lock()
	s.Scrape = a.recent.Last()
	a.statusMu.Unlock()
	if s.Err != "" {
		s.Health = status.Down
	} else if !s.At.IsZero() {
		s.Health, s.WireBytes = status.Up, a.size
	}
	return s
}

// Costs returns the costs of the targets that this pool has scraped. Shared is set if nodes can
// share a target; the caller determines whether they do.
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
		if id := t.id; series > 0 {
			costs = append(costs, status.Cost{
				Key: id.key, Foreign: id.foreign, Fetch: id.fetch, Place: id.place, Shared: id.localNode == "",
				Series: series, SamplesPerSecond: float64(series) / id.Interval.Seconds(),
			})
		}
	}
	return costs
}

// status returns the status of a target that was never scraped. Clustered is set if nodes can share
// it; the caller determines whether they do.
func (id *identity) status() status.Target {
	return status.Target{
		Key: id.key, Foreign: id.foreign, Fetch: id.fetch, Place: id.place, Job: id.Labels.Get(model.JobLabel), URL: id.Shown, Labels: id.shown, Interval: id.Interval,
		Clustered: id.localNode == "", Own: id.localNode != "", Health: status.Unknown,
	}
}

// Scrapes returns the recent scrapes of a target by this pool, the oldest
// first; none if there is no such target, or it was never scraped here.
func (p *Pool) Scrapes(key owner.Key) []status.Scrape {
	p.mu.Lock()
	t := p.targets[key]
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
	e, ok := p.list.find(key)
	return status.HideLabels(e.found), ok
}
