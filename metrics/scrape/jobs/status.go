package jobs

import (
	"log/slog"
	"maps"

	"github.com/divvy-collector/divvy/fleet/owner"
	"github.com/divvy-collector/divvy/internal/probe"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// Applied reports whether the targets of a first list of jobs are known to
// their pools.
func (p *Pools) Applied() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.applied
}

// Errs returns why jobs cannot be scraped as they ask, or not all of their targets,
// by their names.
func (p *Pools) Errs() map[string]error {
	p.mu.Lock()
	errs := maps.Clone(p.errs)
	p.mu.Unlock()
	for name, l := range p.listPools() {
		if _, err := l.Fault(); err != nil && errs[name] == nil {
			errs[name] = err
		}
	}
	return errs
}

// ReceiveMessage takes a note from the Pools of the same component on another node: see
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
	for _, l := range p.sortedPools() {
		out = append(out, l.Targets()...)
	}
	return out
}

// Summaries yields the targets in short: see scrape.Pool.Summaries.
func (p *Pools) Summaries(yield func(status.Target) bool) {
	for _, l := range p.sortedPools() {
		for t := range l.Summaries {
			if !yield(t) {
				return
			}
		}
	}
}

// Costs returns what the targets cost that were scraped here: see scrape.Pool.Costs.
func (p *Pools) Costs() (costs []status.Cost) {
	for _, l := range p.listPools() {
		costs = append(costs, l.Costs()...)
	}
	return costs
}

// Census returns which targets there are, in short: see scrape.Pool.Census.
func (p *Pools) Census() status.Census {
	p.mu.Lock()
	c := p.census
	p.mu.Unlock()
	c.SlotsServed, c.SlotsMissed = p.commons.Slots()
	return c
}

// Scrapes returns the recent scrapes of a target: see scrape.Pool.Scrapes.
func (p *Pools) Scrapes(key owner.Key) []status.Scrape {
	for _, l := range p.sortedPools() {
		if list := l.Scrapes(key); list != nil {
			return list
		}
	}
	return nil
}

// Discovered returns the labels that a target came with: see
// scrape.Pool.Discovered.
func (p *Pools) Discovered(key owner.Key) (telemetry.Labels, bool) {
	for _, l := range p.sortedPools() {
		if lset, ok := l.Discovered(key); ok {
			return lset, true
		}
	}
	return telemetry.Labels{}, false
}

// Origins returns the same of all targets that are wanted, by key.
func (p *Pools) Origins(wanted func(owner.Key) bool) map[owner.Key]telemetry.Labels {
	out := map[owner.Key]telemetry.Labels{}
	for _, l := range p.sortedPools() {
		maps.Copy(out, l.Origins(wanted))
	}
	return out
}

// NewProbe returns the settings with which a target is fetched: see scrape.Pool.NewProbe.
func (p *Pools) NewProbe(key owner.Key) *probe.Target {
	for _, l := range p.sortedPools() {
		if t := l.NewProbe(key); t != nil {
			return t
		}
	}
	return nil
}
