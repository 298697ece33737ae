package fleet

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/divvy-collector/divvy/base/backoff"
	"github.com/divvy-collector/divvy/base/humanize"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// Each node of a rollout causes several events, and each update of the timeline examines all nodes
// and targets. A large cluster therefore has one update for the events of batchInterval, which is
// well below takeoverTime.
const (
	maxUnbatchedMembers = MaxSmallPeers + 1
	batchInterval       = 250 * time.Millisecond
)

// Config holds the data sources of an Observer. Its functions are like those of Env.
type Config struct {
	Env

	Describe      func() Node                   // this node, without the results of the Observer
	Queues        func() []status.Endpoint      // as in Describe, but cheaper
	TargetSummary func() []status.TargetSummary // of the components that have targets
	Sources       func() []status.Source        // of logs, the worst first

	// LocateShared returns the shared targets, whose moves are counted.
	LocateShared func(view owner.View, now time.Time) []owner.Locator

	// FindSkipped returns the URLs of the targets for which this node has missed a slot since a time.
	FindSkipped func(since time.Time) []string

	// IsHostDeleted reports whether the Kubernetes node with an owner.HostKey has been deleted.
	IsHostDeleted func(owner.Key) bool

	// Busy returns the nodes that the loans with the given effective time relieve, busiest first.
	Busy func(date time.Time) []string
}

// An Observer follows this node and the membership over time, and derives the node's events and
// problems from the changes. It is safe for concurrent use.
type Observer struct {
	cfg Config

	timeline   *timeline
	stranded   *strandedTracker
	losses     lossTracker
	delays     delayTracker
	logFaults  logFaultTracker
	problemLog problemLog

	fleetLog     problemLog // see RecordVerdict
	needsVerdict atomic.Bool
}

// NewObserver returns an Observer without a past.
func NewObserver(cfg Config) *Observer {
	cfg.Env = cfg.WithDefaults()
	o := &Observer{cfg: cfg, timeline: &timeline{busy: cfg.Busy}}
	o.stranded = &strandedTracker{env: &o.cfg.Env, timeline: o.timeline, started: cfg.Now()}
	return o
}

// Run records cluster events and losses until ctx is done. It observes the node whenever the ownership
// changes, and whenever the channel from nextTick is ready.
func (o *Observer) Run(ctx context.Context, nextTick func() <-chan struct{}) {
	var takeovers takeoverTracker
	for ctx.Err() == nil {
		view, changed := o.cfg.View.Get()
		tick := nextTick()
		nextChange := o.updateTimeline(view)
		o.reviewTakeovers(&takeovers)
		o.sampleLosses()

		if len(view.Members()) > maxUnbatchedMembers && !backoff.Sleep(ctx, batchInterval) {
			return
		}

		// An announced change takes effect without a new View, so it needs a timer.
		var effective <-chan time.Time
		if !nextChange.IsZero() {
			effective = time.After(nextChange.Sub(o.cfg.Now()) + time.Millisecond)
		}
		select {
		case <-ctx.Done():
		case <-changed:
		case <-tick:
		case <-effective:
		}
	}
}

// Complete adds the events and problems to n, which describes this node, and records when its problems
// start and end. coverage and drift are the results of this node's last check.
func (o *Observer) Complete(n *Node, coverage []Coverage, drift []Drift) {
	n.Events = o.timeline.listRecentEvents(o.cfg.Now())
	n.Removed = o.listRemovedNodes()
	o.addProblems(n, o.cfg.Now())
	n.Stranded = o.stranded.listBacklogs()

	n.Queues = NonNil(n.Queues)
	if n.Skew == nil {
		n.Skew = map[string]float64{}
	}
	o.recordProblems(*n, coverage, drift)
}

// ListEvents returns the cluster events that this node has observed, the oldest first.
func (o *Observer) ListEvents() []Event { return o.timeline.listEvents() }

// ListDeaths returns the deaths of the last DeathReportPeriod after which the node has not come back.
func (o *Observer) ListDeaths() []Event { return listUnresolvedDeaths(o.ListEvents(), o.cfg.Now()) }

// HistoryView returns a View that includes the members and loans of the last day.
func (o *Observer) HistoryView() owner.View { return o.timeline.historyView() }

func (o *Observer) listSources() []status.Source {
	if o.cfg.Sources == nil {
		return nil
	}
	return o.cfg.Sources()
}

// addProblems adds the problems that the Observer finds to the ones that n has from Config.Describe.
func (o *Observer) addProblems(n *Node, now time.Time) {
	o.observeQueues(n.Queues, now)
	delivery := listDeliveryProblems(n, now)
	o.delays.setStarts(delivery)

	sources := o.listSources()
	n.Conditions = mergeDiskFaults(n.Conditions, n.Queues)
	n.Conditions = o.logFaults.splitLogFaults(n.Conditions, sources, now)
	summaries, notes := summariseConditions(n, now)
	n.Notes = notes

	described := slices.Concat(summaries, n.Details)
	n.Details = slices.Concat(
		dropRedundantProblems(described, n.Queues, now),
		o.losses.listSkipProblems(n, now),
		delivery,
		listAbandonedProblems(n.Abandoned),
		listReadLagProblems(sources, now),
		listConfigProblems(n),
	)

	n.Findings = slices.Concat(n.Findings, o.losses.listDiscarded(n, now))

	// The findings come first, because 0.6.0 skips them by their number.
	n.Problems = NonNil(describeFindings(n.Findings))
	for _, p := range n.Details {
		n.Problems = append(n.Problems, p.Text)
	}
}

// Reloaded records a configuration reload on this node. err is not nil if the configuration was
// rejected.
func (o *Observer) Reloaded(err error) {
	e := Event{At: o.cfg.Now(), Seen: o.cfg.Self, Node: o.cfg.Self, Moved: -1, Kind: EventReloaded}
	e.Text = e.Node + " has reloaded its configuration"
	if err != nil {
		e.Kind = EventRefused
		e.Text = fmt.Sprintf("%s rejected a new configuration and keeps the previous one: %s", e.Node, err)
	}
	o.timeline.addEvents(e)
}

// observeQueues records the losses, delays and stranded backlogs of this node's endpoints.
func (o *Observer) observeQueues(queues []status.Endpoint, now time.Time) {
	o.losses.observeQueues(queues, now)
	o.delays.observeQueues(queues, now)
	o.stranded.observeQueues(queues, now)
}

// sampleLosses observes this node's endpoints, and records skipped scrapes if a sample is due.
func (o *Observer) sampleLosses() {
	if o.cfg.Queues != nil {
		o.observeQueues(o.cfg.Queues(), o.cfg.Now())
	}
	if o.cfg.Describe == nil {
		return
	}

	n, since := o.losses.sampleCounters(o.cfg.Now(), o.cfg.Describe)
	if n > 0 {
		o.recordSkippedScrapes(n, since)
	}
}

// updateTimeline records new cluster events. It returns the effective time of the next announced
// change, or zero if there is none.
func (o *Observer) updateTimeline(view owner.View) (nextChange time.Time) {
	peers := o.cfg.ListPeers()
	now := o.cfg.Now()
	o.timeline.update(o.cfg.Self, peers, view, now, func() []owner.Locator {
		if o.cfg.LocateShared == nil {
			return nil
		}
		return o.cfg.LocateShared(view, now)
	})

	isEarlier := func(t time.Time) bool { return nextChange.IsZero() || t.Before(nextChange) }
	for i := range peers {
		for _, t := range []time.Time{peers[i].From, peers[i].Until} {
			if t.After(now) && isEarlier(t) {
				nextChange = t
			}
		}
	}
	if next := view.EffectiveTimes(now, now.Add(time.Minute)); len(next) > 0 && isEarlier(next[0]) {
		nextChange = next[0]
	}
	return nextChange
}

// recordSkippedScrapes adds an event for n scrapes that this node has skipped since the given time.
// The event names their targets.
func (o *Observer) recordSkippedScrapes(n int, since time.Time) {
	now := o.cfg.Now()
	var names []string
	if o.cfg.FindSkipped != nil {
		names = o.cfg.FindSkipped(since)
	}
	o.losses.setSkippedTargets(names, now)

	e := Event{At: now, Seen: o.cfg.Self, Node: o.cfg.Self, Kind: EventSkipped, Moved: -1}
	e.Text = fmt.Sprintf("%s skipped %s", e.Node, humanize.CountOf(n, "scrape"))
	if len(names) > 0 {
		e.Text += " of " + humanize.List(names)
	}
	o.timeline.addEvents(e)
}
