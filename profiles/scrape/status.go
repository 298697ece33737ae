package scrape

import (
	"fmt"
	"strings"
	"time"

	"github.com/divvy-collector/divvy/base/condition"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// A Profile is the status of one profile type of one target.
type Profile struct {
	Job      string
	Type     string // in the configuration
	URL      string // without its password
	Labels   telemetry.Labels
	Health   string // status.Unknown, status.Up or status.Down
	Err      string
	At       time.Time // start of the last scrape; zero: never
	Duration time.Duration
}

// A slotScrape collects the results of all profiles of one slot of a target. It is guarded by
// Pool.mu.
type slotScrape struct {
	slot, started time.Time
	requests      []*profileRequest
	results       []jobResult // by source
	remaining     int         // number of unfinished jobs
}

// finishJobLocked records the result of a job. The caller must hold mu.
func (p *Pool) finishJobLocked(j *job, r jobResult) {
	j.updateMetrics(r)
	j.s.recordResult(j, r)

	j.scrape.results[j.index] = r
	j.scrape.remaining--
	if j.scrape.remaining == 0 {
		j.t.historyMu.Lock()
		j.t.history.Add(j.scrape.summariseResults())
		j.t.cause = j.scrape.summariseError()
		j.t.historyMu.Unlock()
	}

	if feed := j.set.cfg.Live; feed.Watched() {
		feed.Publish(func() string {
			line := fmt.Sprintf("profile: type=%s, target=%s, samples=%d, kept=%d, bytes=%d, took=%s",
				j.req.name, j.req.redactedURL, r.samples, r.kept, r.bytes, r.duration)
			if r.err != nil {
				line += fmt.Sprintf(", err=%q", status.HidePasswords(r.err.Error()))
			}
			return line
		})
	}
}

// updateMetrics counts the result of a job and logs a failure.
func (j *job) updateMetrics(r jobResult) {
	m := j.set.metrics
	if r.missed {
		m.missed.Inc()
	} else {
		m.served.Inc()
		if j.late > owner.Tick(j.set.cfg.Interval) {
			m.late.Inc()
		}
		if j.caughtUp {
			m.caughtUp.Inc()
		}
		if r.err != nil {
			m.failed.Inc()
		}
	}

	if r.err != nil {
		j.set.log.Debug("profile scrape failed", "target", j.req.redactedURL, "err", r.err)
	}
}

// recordResult stores the status of the last profile. The caller must hold the pool's mu.
func (s *profileSource) recordResult(j *job, r jobResult) {
	last := Profile{At: j.started.Round(0), Duration: r.duration, Health: status.Up}
	if r.err != nil {
		last.Health = status.Down
		last.Err = status.HidePasswords(r.err.Error())
	}
	s.last = last
}

// summariseError returns the first error of a slot without the target's address, or "".
func (tn *slotScrape) summariseError() string {
	for _, r := range tn.results {
		if r.err != nil {
			return status.HidePasswords(condition.Summarise(r.err))
		}
	}
	return ""
}

// summariseResults adds up the profiles of a slot. The error lists the failed types, grouped by
// reason.
func (tn *slotScrape) summariseResults() status.Scrape {
	sum := status.Scrape{Slot: tn.slot, At: tn.started.Round(0)}
	var reasons []string
	failed := map[string][]string{} // names by reason
	for i, r := range tn.results {
		sum.Bytes += r.bytes
		sum.Samples += r.samples
		sum.Kept += r.kept
		sum.Duration = max(sum.Duration, r.duration)
		if r.err == nil {
			continue
		}

		reason := status.HidePasswords(r.err.Error())
		if failed[reason] == nil {
			reasons = append(reasons, reason)
		}
		failed[reason] = append(failed[reason], tn.requests[i].name)
	}

	for i, reason := range reasons {
		reasons[i] = strings.Join(failed[reason], ", ") + ": " + reason
	}
	sum.Err = strings.Join(reasons, "; ")
	return sum
}

// Targets returns every target with the result of its last slot in this pool, in the order of
// SetTargets. A target is down if one of its profiles failed. The caller fills in Component and
// Clustered.
func (p *Pool) Targets() []status.Target {
	p.mu.Lock()
	defer p.mu.Unlock()

	out := make([]status.Target, 0, len(p.order))
	for _, key := range p.order {
		t := p.targets[key]
		s := status.Target{
			Key:      key,
			Fetch:    t.id.fetch,
			Place:    t.id.place,
			Job:      t.id.job,
			URL:      t.id.url,
			Labels:   t.id.displayLabels,
			Interval: p.set.cfg.Interval,
			Health:   status.Unknown,
		}

		t.historyMu.Lock()
		s.Scrape = t.history.Last()
		s.Cause = t.cause
		t.historyMu.Unlock()
		s.WireBytes = s.Bytes
		if !s.At.IsZero() {
			s.Health = healthOf(s.Err)
		}
		out = append(out, s)
	}
	return out
}

func healthOf(err string) string {
	if err != "" {
		return status.Down
	}
	return status.Up
}

// The measured cost per byte of profile data. See docs/dev/benchmarks.md for the method.
const (
	memoryPerByte = 1     // bytes for each byte of a slot
	cpuPerByte    = 80e-9 // seconds: 2.2 ms for a profile of 28 kB
)

// Costs returns the costs of the targets that this pool has scraped. The caller fills in Shared.
func (p *Pool) Costs() []status.Cost {
	p.mu.Lock()
	defer p.mu.Unlock()

	var costs []status.Cost
	for _, key := range p.order {
		t := p.targets[key]
		t.historyMu.Lock()
		bytes := float64(t.history.Weight())
		t.historyMu.Unlock()
		if bytes <= 0 {
			continue
		}

		costs = append(costs, status.Cost{
			Key:    key,
			Fetch:  t.id.fetch,
			Place:  t.id.place,
			Memory: memoryPerByte * bytes,
			CPU:    cpuPerByte * bytes / p.set.cfg.Interval.Seconds(),
		})
	}
	return costs
}

// Profiles returns the status of every profile type of every target that this node owns.
func (p *Pool) Profiles() []Profile {
	p.mu.Lock()
	defer p.mu.Unlock()

	var out []Profile
	for _, key := range p.order {
		t := p.targets[key]
		if !t.isOwned {
			continue
		}
		for _, s := range t.sources {
			last := s.last
			last.Job = t.id.job
			last.Type = s.req.name
			last.URL = s.req.redactedURL
			last.Labels = status.HideLabels(s.req.labels)
			if last.At.IsZero() {
				last.Health = status.Unknown
			}
			out = append(out, last)
		}
	}
	return out
}

// Scrapes returns the recent slots of a target in this pool, oldest first. The result is empty if
// the target is unknown or was never scraped here.
func (p *Pool) Scrapes(key owner.Key) []status.Scrape {
	p.mu.Lock()
	t := p.targets[key]
	p.mu.Unlock()
	if t == nil {
		return nil
	}

	t.historyMu.Lock()
	defer t.historyMu.Unlock()
	return t.history.List()
}
