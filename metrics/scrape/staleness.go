package scrape

import (
	"github.com/divvy-collector/divvy/metrics/scrape/scrapecache"
	"github.com/divvy-collector/divvy/telemetry"
)

// A staleRequest describes the staleness markers to write for a target.
type staleRequest struct {
	set     *settings
	t       *target
	id      *identity
	at      int64 // timestamp of the markers
	reports bool  // the report series, too
	twins   []*target
}

// markStale marks the series of a target of p stale and releases them. It skips series that a twin
// continues; a twin is a target with the same labels in any pool of the component. Calls are
// serialised, so that the last of several ending twins marks their common series.
func (c *Commons) markStale(p *Pool, req staleRequest) {
	t := req.t
	if req.reports {
		req.twins = append(req.twins, c.findTwins(p, t, req.id.Labels)...)
	}

	c.staleMu.Lock()
	defer c.staleMu.Unlock()
	continued := collectHandles(req.twins)

	t.mu.Lock()
	defer t.mu.Unlock()
	w := <-c.walks
	defer func() { c.walks <- w }()

	n, err := w.End(&t.cache, scrapecache.Ending{Target: &req.id.Target, At: req.at, Reports: req.reports, GoesOn: continued})
	if err != nil {
		req.set.log.Warn("cannot send staleness markers of a target", "target", req.id.Shown, "err", err)
	}
	req.set.metrics.forwarded.Add(float64(n))
}

// collectHandles returns the series in the scrape caches of targets.
func collectHandles(targets []*target) map[telemetry.Handle]bool {
	handles := map[telemetry.Handle]bool{}
	for _, t := range targets {
		t.mu.Lock()
		for _, h := range t.cache.Holds() {
			handles[h] = true
		}
		t.mu.Unlock()
	}
	return handles
}
