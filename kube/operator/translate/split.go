package translate

import (
	"fmt"

	"github.com/prometheus/prometheus/config"
	"github.com/prometheus/prometheus/discovery"
	"github.com/prometheus/prometheus/discovery/targetgroup"
)

// splitByDiscovery returns one scrape configuration for each discovery configuration of a
// ScrapeConfig, with names such as scrapeConfig/shop/web/static/0 and …/http/1. Alloy uses the same
// names, and they become the job label if the object has no jobName. A configuration without
// discovery keeps its name.
func splitByDiscovery(c *config.ScrapeConfig) []*config.ScrapeConfig {
	var out []*config.ScrapeConfig
	numbers := map[string]int{}
	addJob := func(d discovery.Config) {
		part := *c
		part.JobName = fmt.Sprintf("%s/%s/%d", c.JobName, d.Name(), numbers[d.Name()])
		part.ServiceDiscoveryConfigs = discovery.Configs{d}
		numbers[d.Name()]++
		out = append(out, &part)
	}

	for _, d := range c.ServiceDiscoveryConfigs {
		list, ok := d.(discovery.StaticConfig)
		if !ok {
			addJob(d)
			continue
		}
		for _, group := range list {
			addJob(discovery.StaticConfig{&targetgroup.Group{Targets: group.Targets, Labels: group.Labels, Source: "0"}})
		}
	}

	if out == nil {
		return []*config.ScrapeConfig{c}
	}
	return out
}
