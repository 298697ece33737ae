package ui

import (
	"context"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/pipeline"
	"github.com/divvy-collector/divvy/pipeline/component"
)

// healthPollInterval is how often component health is polled in the background.
const healthPollInterval = 5 * time.Second

// Watch records when components are unhealthy, for display on their pages, until ctx is done. It
// polls less often if polling is slow because of many components.
func (u *UI) Watch(ctx context.Context) {
	for {
		start := time.Now()
		u.incidents.recordHealth(u.cfg.Pipeline.Components(), u.cfg.Now())

		select {
		case <-ctx.Done():
			return
		case <-time.After(max(healthPollInterval, 50*time.Since(start))):
		}
	}
}

// An incident is a period in which a component was unhealthy.
type incident struct {
	Message     string
	From, Until time.Time // Until is zero while it is ongoing
}

// An incidentTracker holds the last incident of each existing component, by ID. It is safe for
// concurrent use.
type incidentTracker struct {
	mu   sync.Mutex
	last map[string]incident
}

// recordHealth starts and ends incidents according to the current health.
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

// lastIncident returns the last incident of a component, or false if it had none.
func (t *incidentTracker) lastIncident(id string) (incident, bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	last, ok := t.last[id]
	return last, ok
}
