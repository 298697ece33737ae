package ui

import (
	"context"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/pipeline"
	"github.com/divvy-collector/divvy/pipeline/component"
)

// healthPollInterval is how often the components are looked at while no page is open.
const healthPollInterval = 5 * time.Second

// Watch keeps what pages tell of the past, until ctx is done: what was wrong with
// components. Where there are so many that
// looking takes long, it looks less often.
func (u *UI) Watch(ctx context.Context) {
	for {
		start := time.Now()
		all, now := u.cfg.Pipeline.Components(), u.cfg.Now()
		u.incidents.recordHealth(all, now)
		select {
		case <-ctx.Done():
			return
		case <-time.After(max(healthPollInterval, 50*time.Since(start))):
		}
	}
}

// An incident is a time for which a component was unhealthy.
type incident struct {
	Message     string
	From, Until time.Time // Until zero: it lasts
}

// incidentTracker remembers the last trouble of each component that runs, by ID. Any
// number of goroutines may use it.
type incidentTracker struct {
	mu   sync.Mutex
	last map[string]incident
}

// recordHealth takes in how the components are now.
func (t *incidentTracker) recordHealth(all []pipeline.ComponentState, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	next := map[string]incident{}
	for _, c := range all {
		last, known := t.last[c.ID]
		ongoing := known && last.Until.IsZero()
		if c.Health.State == component.Unhealthy || c.Health.State == component.Exited {
			if !ongoing {
				last = incident{From: now}
				if since := c.Health.Since; !since.IsZero() && since.Before(now) {
					last.From = since
				}
			}
			last.Message = c.Health.Message
			next[c.ID] = last
			continue
		}
		if ongoing {
			last.Until = now
		}
		if known {
			next[c.ID] = last
		}
	}
	t.last = next
}

// lastIncident returns the last trouble of a component; false if it had none.
func (t *incidentTracker) lastIncident(id string) (incident, bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	last, ok := t.last[id]
	return last, ok
}
