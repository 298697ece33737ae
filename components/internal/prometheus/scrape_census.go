package prometheus

import (
	"github.com/divvy-collector/divvy/fleet/owner"
	"github.com/divvy-collector/divvy/internal/probe"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// Census returns a summary of the target set: see component.Scraper.
func (c *prometheusScrape) Census() status.Census {
	census := c.pool.Census()
	c.mu.Lock()
	defer c.mu.Unlock()
	census.Component, census.Clustered = c.env.ID, c.clustered
	return census
}

// Costs returns the cost of each target: see component.Weigher.
func (c *prometheusScrape) Costs() []status.Cost {
	c.mu.Lock()
	clustered := c.clustered
	c.mu.Unlock()
	costs := c.pool.Costs()
	for i := range costs {
		costs[i].Shared = costs[i].Shared && clustered
	}
	return costs
}

// Origins returns the discovered labels of the selected targets: see component.Scraper.
func (c *prometheusScrape) Origins(wanted func(owner.Key) bool) map[owner.Key]telemetry.Labels {
	return c.pool.Origins(wanted)
}

// NewProbe returns the settings with which a target is fetched: see component.Prober.
func (c *prometheusScrape) NewProbe(key owner.Key) *probe.Target { return c.pool.NewProbe(key) }
