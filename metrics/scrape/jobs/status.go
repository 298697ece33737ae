package jobs

import (
	"context"
	"errors"
	"iter"
	"log/slog"
	"maps"
	"time"

	"github.com/prometheus/prometheus/model/relabel"

	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/reachability"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// Applied reports whether the first list of jobs has been applied to the pools.
func (p *Pools) Applied() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.applied
}

// FindListing is like scrape.Pool.FindListing.
func (p *Pools) FindListing(ref status.TargetRef) (listing status.Listing) {
	if !p.Applied() && ref.Job == "" {
		return status.Continued
	}

	for _, pool := range p.listPools() {
		listing = max(listing, pool.FindListing(ref))
	}
	return listing
}

// Errs returns the errors of jobs with invalid settings or unscraped targets, by job name.
func (p *Pools) Errs() map[string]error {
	p.mu.Lock()
	errs := maps.Clone(p.errs)
	p.mu.Unlock()

	for name, pool := range p.listPools() {
		if _, err := pool.Fault(); err != nil && errs[name] == nil {
			errs[name] = err
		}
	}
	return errs
}

// ReceiveMessage handles messages from the Pools of the same component on another node: see
// scrape.Pool.ReceiveMessage.
func (p *Pools) ReceiveMessage(from string, payload []byte) {
	p.mu.Lock()
	log := p.env.Log
	p.mu.Unlock()

	if log == nil {
		log = slog.New(slog.DiscardHandler)
	}
	p.commons.ReceiveMessage(log, from, payload)
}

// Targets returns every target of every job, by the names of the jobs: see
// scrape.Pool.Targets.
func (p *Pools) Targets() []status.Target {
	out := []status.Target{}
	for _, pool := range p.sortedPools() {
		out = append(out, pool.Targets()...)
	}
	return out
}

// Summaries yields a summary of each target: see scrape.Pool.Summaries.
func (p *Pools) Summaries(yield func(status.Target) bool) {
	for _, pool := range p.sortedPools() {
		for t := range pool.Summaries {
			if !yield(t) {
				return
			}
		}
	}
}

// Costs returns the costs of the targets that this node has scraped: see scrape.Pool.Costs.
func (p *Pools) Costs() (costs []status.Cost) {
	for _, pool := range p.listPools() {
		costs = append(costs, pool.Costs()...)
	}
	return costs
}

// TargetSummary returns a summary of all targets: see scrape.Pool.TargetSummary.
func (p *Pools) TargetSummary() status.TargetSummary {
	p.mu.Lock()
	c := p.targetSummary
	p.mu.Unlock()

	c.SlotsServed, c.SlotsMissed = p.commons.Slots()
	return c
}

// Scrapes returns the recent scrapes of a target: see scrape.Pool.Scrapes.
func (p *Pools) Scrapes(key owner.Key) []status.Scrape {
	for _, pool := range p.sortedPools() {
		if list := pool.Scrapes(key); list != nil {
			return list
		}
	}
	return nil
}

// Discovered returns the original labels of a target: see scrape.Pool.Discovered.
func (p *Pools) Discovered(key owner.Key) (telemetry.Labels, bool) {
	for _, pool := range p.sortedPools() {
		if lset, ok := pool.Discovered(key); ok {
			return lset, true
		}
	}
	return telemetry.Labels{}, false
}

// Origins returns the original labels of all wanted targets, by key.
func (p *Pools) Origins(wanted func(owner.Key) bool) map[owner.Key]telemetry.Labels {
	out := map[owner.Key]telemetry.Labels{}
	for _, pool := range p.sortedPools() {
		maps.Copy(out, pool.Origins(wanted))
	}
	return out
}

// NewProbe returns the settings with which a target is fetched: see scrape.Pool.NewProbe.
func (p *Pools) NewProbe(key owner.Key) *reachability.Target {
	for _, pool := range p.sortedPools() {
		if t := pool.NewProbe(key); t != nil {
			return t
		}
	}
	return nil
}

// ReadSeries is like scrape.Pool.ReadSeries, and also returns the rules of the target's job.
func (p *Pools) ReadSeries(ctx context.Context, key owner.Key) (iter.Seq2[telemetry.Labels, time.Time], []*relabel.Config, error) {
	for _, pool := range p.sortedPools() {
		if _, isListed := pool.Discovered(key); isListed {
			series, err := pool.ReadSeries(ctx, key)
			return series, pool.ListSinkRules(), err
		}
	}
	return nil, nil, errors.New("the target has just been removed")
}
