package prometheus

import (
	"context"
	"iter"
	"time"

	"github.com/prometheus/prometheus/model/relabel"

	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/reachability"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// TargetSummary returns a summary of the target set: see component.Scraper.
func (s *prometheusScrape) TargetSummary() status.TargetSummary {
	targetSummary := s.pool.TargetSummary()

	s.mu.Lock()
	defer s.mu.Unlock()

	targetSummary.Component = s.env.ID
	targetSummary.Clustered = s.clustered
	return targetSummary
}

// Costs returns the cost of each target: see component.Weigher.
func (s *prometheusScrape) Costs() []status.Cost {
	s.mu.Lock()
	clustered := s.clustered
	s.mu.Unlock()

	costs := s.pool.Costs()
	for i := range costs {
		costs[i].Shared = costs[i].Shared && clustered
	}
	return costs
}

// Origins returns the discovered labels of the selected targets: see component.Scraper.
func (s *prometheusScrape) Origins(wanted func(owner.Key) bool) map[owner.Key]telemetry.Labels {
	return s.pool.Origins(wanted)
}

// NewProbe returns the settings with which a target is fetched: see component.Prober.
func (s *prometheusScrape) NewProbe(key owner.Key) *reachability.Target { return s.pool.NewProbe(key) }

// ReadSeries fetches a target for divvy fleet why. The component has no rules of its own.
func (s *prometheusScrape) ReadSeries(ctx context.Context, key owner.Key) (iter.Seq2[telemetry.Labels, time.Time], []*relabel.Config, error) {
	series, err := s.pool.ReadSeries(ctx, key)
	return series, nil, err
}
