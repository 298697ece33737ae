package jobs

import (
	"github.com/divvy-collector/divvy/telemetry/duplicates"
)

// ListFingerprints returns the scraped targets of all jobs: see scrape.Pool.ListFingerprints.
func (p *Pools) ListFingerprints() (list []duplicates.Target) {
	for _, pool := range p.listPools() {
		list = append(list, pool.ListFingerprints(false)...)
	}
	return list
}
