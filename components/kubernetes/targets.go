package kubernetes

import (
	"context"
	"iter"
	"time"

	"github.com/prometheus/prometheus/config"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/relabel"

	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/components/args"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/reachability"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// Targets returns the targets of all jobs: see component.Scraper.
func (s *operatorScraper) Targets() []status.Target {
	list := s.pools.Targets()
	clustered := s.isClustered()
	for i := range list {
		list[i].Component = s.env.ID
		list[i].Clustered = clustered
	}
	return list
}

// Summaries yields a summary of each target: see component.Summarizer.
func (s *operatorScraper) Summaries(yield func(status.Target) bool) {
	clustered := s.isClustered()
	for t := range s.pools.Summaries {
		t.Component = s.env.ID
		t.Clustered = clustered
		if !yield(t) {
			return
		}
	}
}

// TargetSummary summarises the target list: see component.Scraper.
func (s *operatorScraper) TargetSummary() status.TargetSummary {
	c := s.pools.TargetSummary()
	c.Component = s.env.ID
	c.Clustered = s.isClustered()
	return c
}

// Costs returns the cost of each target: see component.Weigher.
func (s *operatorScraper) Costs() []status.Cost {
	costs := s.pools.Costs()
	shared := s.isClustered()
	for i := range costs {
		costs[i].Shared = shared
	}
	return costs
}

// Scrapes returns the recent scrapes of a target: see component.Scraper.
func (s *operatorScraper) Scrapes(key owner.Key) []status.Scrape { return s.pools.Scrapes(key) }

// NewProbe returns the settings with which a target is fetched: see component.Prober.
func (s *operatorScraper) NewProbe(key owner.Key) *reachability.Target { return s.pools.NewProbe(key) }

// ReadSeries fetches a target for divvy fleet why.
func (s *operatorScraper) ReadSeries(ctx context.Context, key owner.Key) (iter.Seq2[telemetry.Labels, time.Time], []*relabel.Config, error) {
	return s.pools.ReadSeries(ctx, key)
}

// Discovered returns a target's labels after relabelling: see component.Scraper. Explain returns
// the labels before relabelling.
func (s *operatorScraper) Discovered(key owner.Key) (telemetry.Labels, bool) {
	return s.pools.Discovered(key)
}

// Origins is like Discovered for all selected targets: see component.Scraper.
func (s *operatorScraper) Origins(wanted func(owner.Key) bool) map[owner.Key]telemetry.Labels {
	return s.pools.Origins(wanted)
}

// Explain traces targets through the relabel rules of their jobs: see component.Relabeller. It
// returns at most maxDropped dropped targets, because most jobs drop most of the discovered
// targets.
func (s *operatorScraper) Explain(wanted func(before, after telemetry.Labels) bool) []status.Relabelling {
	var out []status.Relabelling
	for _, j := range s.jobs.copyLatest() {
		beforeOf := j.Before()
		for i := range j.Targets {
			t := &j.Targets[i]
			before := beforeOf(t)
			if shown := status.HideLabels(before); wanted(shown, status.HideLabels(t.Labels)) {
				out = append(out, status.Relabelling{
					Component: s.env.ID,
					Before:    shown,
					Steps:     traceRules(before, j.Scrape.RelabelConfigs),
				})
			}
		}
	}

	none := labels.EmptyLabels()
	if !wanted(none, none) {
		return out
	}

	remaining := maxDropped
	s.engine.Dropped(func(c *config.ScrapeConfig, before telemetry.Labels) bool {
		if shown := status.HideLabels(before); wanted(shown, none) {
			out = append(out, status.Relabelling{
				Component: s.env.ID,
				Before:    shown,
				Steps:     traceRules(before, c.RelabelConfigs),
			})
			remaining--
		}
		return remaining > 0
	})
	return out
}

// maxDropped limits the number of dropped targets that Explain returns.
const maxDropped = 2000

// traceRules returns a target's labels after each rule. All rules share one builder, because the
// result of a rule such as labelmap depends on the order in which earlier rules added labels.
func traceRules(before telemetry.Labels, rules []*relabel.Config) []status.Rule {
	out := make([]status.Rule, 0, len(rules))
	b := labels.NewBuilder(before)
	read := labels.NewScratchBuilder(16)
	for _, c := range rules {
		kept := relabel.ProcessBuilder(b, c)
		read.Reset()
		b.Range(func(l labels.Label) { read.Add(l.Name, l.Value) })
		read.Sort()

		out = append(out, status.Rule{Rule: formatRule(c), Labels: status.HideLabels(read.Labels()), Kept: kept})
		if !kept {
			break
		}
	}
	return out
}

// formatRule returns a rule as one readable line.
func formatRule(c *relabel.Config) string {
	r := args.Rule{
		Separator:   c.Separator,
		Regex:       args.Regex(c.Regex.String()),
		Modulus:     c.Modulus,
		TargetLabel: c.TargetLabel,
		Replacement: c.Replacement,
		Action:      args.Action(c.Action),
	}
	for _, name := range c.SourceLabels {
		r.SourceLabels = append(r.SourceLabels, string(name))
	}
	return r.Line()
}
