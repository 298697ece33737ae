package report

import (
	"context"
	"time"

	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/fleet/history"
	"github.com/divvy-collector/divvy/telemetry/status"
)

func (r *Reporter) newKeeper() *history.Keeper {
	listSources := func() ([]status.Source, time.Time) {
		r.logs.listSources()
		now := r.cfg.Now()
		sources, age := r.logs.sources.Peek(now)
		return sources, now.Add(-age)
	}

	cfg := history.Config{
		Env:           r.cfg.Env,
		Events:        r.listLocalEvents,
		Targets:       r.Local.ListOwned,
		Sources:       listSources,
		NeedsVerdict:  r.Observer.NeedsVerdict,
		RecordVerdict: r.recordVerdict,
	}
	return history.NewKeeper(cfg, r.poller)
}

// recordVerdict implements history.Config.RecordVerdict.
func (r *Reporter) recordVerdict(ctx context.Context, isNeeded bool) {
	var problems []fleet.Problem
	if isNeeded {
		problems = r.Fleet(ctx).Problems
	}
	r.Observer.RecordVerdict(problems)
}

// Events returns the history of the fleet, the oldest event first.
func (r *Reporter) Events(ctx context.Context) []fleet.Event { return r.Keeper.ListEvents(ctx) }

// KeepHistory exchanges the history with the peers, and watches the volume of jobs. ctx must be done when
// the components begin to stop.
func (r *Reporter) KeepHistory(ctx context.Context) {
	context.AfterFunc(ctx, r.Observer.StopRecordingProblems)
	r.Keeper.Run(ctx)
}

// listLocalEvents returns the events that this node has observed since a time.
func (r *Reporter) listLocalEvents(since time.Time) []fleet.Event {
	if since.IsZero() { // a user is asking, and cannot wait for the next scan
		r.describeSelf()
	}
	return r.Observer.ListEventsSince(since)
}
