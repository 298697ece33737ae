// Package discovery finds targets. It runs the discoverers of the Prometheus libraries and its own for
// files and HTTP, one Provider for each discovery component, and converts their target groups into
// lists of targets.
//
//	discoverer ─► groups by source ─► list of targets, at most every 5 s ─► Publish
//
// A discoverer sends groups as it finds them; a group without targets removes the group with the
// same source. A list is published when it differs from the previous one. The first list is
// published when it is due, even if it is empty. A list that removes targets is delayed until the
// groups have settled: a host that moves from one file to another is briefly in neither, and must
// not be dropped.
//
// After an Update the old list stays until the new discoverer responds, because a slow response
// must not end the series of targets that still exist. After six times Config.Every without a
// response the list becomes empty, except with a targetlist.Discoverer, which always sends a first
// batch. Urgent groups are published at once. New groups shorten the interval to one that is
// proportional to the length of the list, because the cost of a list is too.
//
// Invariant: a list depends only on the groups, not on their order of arrival. It is sorted by
// source, then in the order of the group.
//
// Invariant: Publish is called by one goroutine at a time, never after Run has returned.
package discovery

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	sd "github.com/prometheus/prometheus/discovery"
	"github.com/prometheus/prometheus/discovery/targetgroup"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/base/supervise"
	"github.com/divvy-collector/divvy/discovery/sdguard"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/targetlist"
)

// Config configures a Provider.
type Config struct {
	Source   sd.Config // configuration of the discoverer
	Name     string    // label "config" of the refresh metrics
	Log      *slog.Logger
	Registry prometheus.Registerer      // the caller empties it after Run
	Publish  func(t []telemetry.Target) // receives each list and must not modify it
	Every    time.Duration              // minimum time between two lists; 0 means 5 s

	// Access returns the access error, if any, for a discoverer that does not log such errors. It
	// must not block. If Access is set, a discoverer that sends no groups is assumed to have none;
	// otherwise it is reported as not responding.
	Access func() error
}

const (
	defaultEvery = 5 * time.Second

	// settleDelay is how long a discoverer may take to send its first groups one by one before the
	// first list is published.
	settleDelay = 250 * time.Millisecond

	// removalDelay is how long the groups must be unchanged before targets are dropped, if no
	// pending change is older than Config.Every.
	removalDelay = 2500 * time.Millisecond

	// The interval before a list with a new group is intervalPerTarget for each target of the
	// previous list, at least minInterval and at most Config.Every.
	minInterval       = 250 * time.Millisecond
	intervalPerTarget = 100 * time.Microsecond
)

// A Provider runs one discoverer at a time and publishes its targets.
type Provider struct {
	conf    Config
	metrics sd.DiscovererMetrics
	current *cell.Cell[sd.Discoverer]
	tracker *problemTracker
	log     *slog.Logger // passed to the discoverers

	hasAnswered atomic.Bool

	// Accessed only by Run.
	last        targetlist.Index // the last list that was published
	publishedAt time.Time        // zero before the first list
}

// New returns a Provider with its metrics registered. It returns an error if cfg.Source is invalid.
func New(cfg Config) (*Provider, error) {
	if cfg.Every == 0 {
		cfg.Every = defaultEvery
	}

	refresh := sd.NewRefreshMetrics(cfg.Registry)
	if err := refresh.Register(); err != nil {
		return nil, fmt.Errorf("register refresh metrics: %w", err)
	}
	metrics := cfg.Source.NewDiscovererMetrics(cfg.Registry, refresh)
	if err := metrics.Register(); err != nil {
		return nil, fmt.Errorf("register discovery metrics: %w", err)
	}

	tracker := &problemTracker{}
	p := &Provider{
		conf:    cfg,
		metrics: metrics,
		tracker: tracker,
		log:     slog.New(problemHandler{cfg.Log.Handler(), tracker}),
	}
	if err := errors.Join(cfg.Registry.Register(p.newProblemsGauge()), cfg.Registry.Register(p.newSkippedGauge())); err != nil {
		return nil, fmt.Errorf("register metrics: %w", err)
	}

	d, err := p.newDiscoverer(cfg.Source)
	if err != nil {
		return nil, err
	}
	p.current = cell.New(d)
	return p, nil
}

// newDiscoverer creates a discoverer without starting it.
func (p *Provider) newDiscoverer(source sd.Config) (sd.Discoverer, error) {
	d, err := sdguard.NewDiscoverer(source, sd.DiscovererOptions{
		Logger:  p.log,
		Metrics: p.metrics,
		SetName: p.conf.Name,
	})
	if err != nil {
		return nil, fmt.Errorf("set up discovery %s: %w", source.Name(), err)
	}
	return d, nil
}

func (p *Provider) newProblemsGauge() prometheus.Collector {
	return prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "divvy_discovery_problems",
		Help: "Problems that keep the component from finding all targets; its health names them.",
	}, func() float64 { return float64(len(p.Problems().List)) })
}

func (p *Provider) newSkippedGauge() prometheus.Collector {
	return prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "divvy_discovery_skipped_entries",
		Help: "Groups, targets and labels that the last refresh has left out; the log names them.",
	}, func() float64 { return float64(p.Problems().Skipped) })
}

// Problems returns the errors that prevent p from finding all targets. It is safe for concurrent
// use.
func (p *Provider) Problems() Problems {
	all := p.tracker.problems()
	if p.conf.Access == nil {
		return all
	}

	if err := p.conf.Access(); err != nil {
		if len(all.List) == 0 {
			all.Since = time.Time{} // it was the start of the healthy period
		}
		all.List = append(all.List[:len(all.List):len(all.List)], err.Error())
	}
	return all
}

// HasAnswered reports whether a list based on a discoverer's response has been published.
func (p *Provider) HasAnswered() bool { return p.hasAnswered.Load() }

// Update replaces the discoverer with one for source, which must be of the same type. On error, p
// is unchanged.
func (p *Provider) Update(source sd.Config) error {
	d, err := p.newDiscoverer(source)
	if err != nil {
		return err
	}
	p.current.Set(d)
	return nil
}

// Run runs the latest discoverer until ctx is done.
func (p *Provider) Run(ctx context.Context) {
	if p.conf.Access == nil { // otherwise that function has the lasting errors
		p.tracker.reportTo(accounting.FromContext(ctx).Conditions())
	}

	for ctx.Err() == nil {
		d, replaced := p.current.Get()
		p.runDiscoverer(ctx, d, replaced)
	}
}

// runDiscoverer runs d until ctx is done or d is replaced, and waits for it to stop.
func (p *Provider) runDiscoverer(ctx context.Context, d sd.Discoverer, replaced <-chan struct{}) {
	ctx, cancel := context.WithCancel(ctx)
	wg := supervise.NewGroup(ctx)
	defer wg.Wait()
	defer cancel()

	updates := make(chan []*targetgroup.Group)
	packed := make(chan []targetlist.Group)
	packer, isPacker := d.(targetlist.Discoverer)
	if isPacker {
		wg.Go(func() { packer.RunPacked(ctx, packed) })
	} else {
		wg.Go(func() { d.Run(ctx, updates) })
	}

	found := targetlist.Groups{}
	changes := pendingChanges{graceDeadline: time.Now().Add(p.firstResponseTimeout())}
	due := time.NewTimer(p.firstResponseTimeout())
	defer due.Stop()
	first := true // d has not sent any groups yet
	armed := true // due is running

	receive := func(list []targetlist.Group) {
		if p.tracker.endAttempt(time.Now()) {
			p.conf.Log.Info("discovery works again")
		}
		if found.Merge(list) {
			changes.add(time.Now())
		}

		switch {
		case changes.isUrgent:
		case first:
			due.Reset(min(settleDelay, p.conf.Every))
		case slices.ContainsFunc(list, func(g targetlist.Group) bool { return g.IsUrgent }):
			changes.isUrgent = true
			due.Reset(min(settleDelay, p.conf.Every))
		case p.canPublishEarly(list, changes):
			changes.isEarly = true
			due.Reset(p.earlyInterval() - time.Since(p.publishedAt))
		case !armed:
			due.Reset(max(settleDelay, p.conf.Every-time.Since(p.publishedAt)))
		}
		first = false
		armed = true
	}

	for {
		select {
		case <-ctx.Done():
			return
		case <-replaced:
			return
		case list := <-packed:
			receive(list)
		case list, open := <-updates:
			if open {
				receive(targetlist.PackGroups(list))
			} else { // some discoverers close the channel when they finish
				updates = nil
			}
		case <-due.C:
			if first && isPacker && !p.publishedAt.IsZero() {
				continue
			}
			if first && p.conf.Access == nil {
				p.tracker.markNoResponse(time.Now())
			}

			if delay := p.publishTargets(&found, changes); delay > 0 {
				due.Reset(delay)
				continue
			}

			armed = false
			changes = pendingChanges{last: changes.last}
			p.hasAnswered.CompareAndSwap(false, !first)
		}
	}
}

// pendingChanges holds the times of the first and last change to the groups since the last list.
// graceDeadline is set only before a discoverer's first list: until that time, a discoverer with
// problems cannot remove targets.
type pendingChanges struct {
	first, last, graceDeadline time.Time
	isUrgent                   bool
	isEarly                    bool // the list is due after earlyInterval
}

func (c *pendingChanges) add(now time.Time) {
	c.last = now
	if c.first.IsZero() {
		c.first = now
	}
}

// earlyInterval returns the minimum time between a list and a later one that has a new group.
func (p *Provider) earlyInterval() time.Duration {
	return max(minInterval, time.Duration(p.last.Len())*intervalPerTarget)
}

// canPublishEarly reports whether groups bring the next list forward. A new group has no effect on
// a discoverer's first list, or on a list that is too long to be published more often.
func (p *Provider) canPublishEarly(groups []targetlist.Group, c pendingChanges) bool {
	hasNew := slices.ContainsFunc(groups, func(g targetlist.Group) bool { return g.IsNew })
	return hasNew && c.graceDeadline.IsZero() && p.earlyInterval() < p.conf.Every
}

// remainingRemovalDelay returns how much longer a list that removes targets must wait. The groups
// must be unchanged for removalDelay, or for settleDelay once the first change is older than
// Config.Every. The total wait is at most twice Config.Every.
func (p *Provider) remainingRemovalDelay(c pendingChanges) time.Duration {
	now := time.Now()
	isFirst := !c.graceDeadline.IsZero()
	hasProblems := p.Problems().HasFailure()
	switch {
	case c.isUrgent, c.isEarly, isFirst && !hasProblems:
		return 0
	case isFirst:
		return c.graceDeadline.Sub(now)
	}

	quietPeriod := min(removalDelay, p.conf.Every/2)
	deadline := c.first.Add(p.conf.Every)
	if !now.Before(deadline) {
		quietPeriod = min(settleDelay, quietPeriod)
		deadline = deadline.Add(p.conf.Every)
	}

	// A delayed list also delays its new targets. After the deadline, a peer may already have scraped one and
	// handed it to this node, which would miss the next scrape.
	return min(quietPeriod-now.Sub(c.last), deadline.Sub(now))
}

// compareLists reports whether a list lacks targets of its predecessor, which has the given length,
// and whether it equals it. positions is the result of targetlist.Index.Match.
func compareLists(length int, positions []int32) (hasRemovals, isEqual bool) {
	isKept := make([]bool, length)
	isEqual = len(positions) == length
	for i, at := range positions {
		isEqual = isEqual && int(at) == i
		if at >= 0 {
			isKept[at] = true
		}
	}
	return slices.Contains(isKept, false), isEqual
}

// firstResponseTimeout returns how long to wait for a discoverer's first groups before assuming
// that it has none.
func (p *Provider) firstResponseTimeout() time.Duration {
	if p.publishedAt.IsZero() {
		return p.conf.Every
	}
	return 6 * p.conf.Every
}

// publishTargets publishes the list if it is the first one or has changed. If the list must wait,
// it returns the remaining delay instead.
func (p *Provider) publishTargets(found *targetlist.Groups, c pendingChanges) (delay time.Duration) {
	if c.first.IsZero() && c.graceDeadline.IsZero() { // no group has changed
		p.publishedAt = time.Now()
		return 0
	}

	list := found.List()
	positions := p.last.Match(list)
	hasRemovals, isEqual := compareLists(p.last.Len(), positions)
	if delay := p.remainingRemovalDelay(c); hasRemovals && delay > 0 {
		return delay
	}

	if p.publishedAt.IsZero() || !isEqual {
		p.conf.Publish(list)
	}
	p.last.Replace(list, positions)
	p.publishedAt = time.Now()
	return 0
}
