package scrape

import (
	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/metrics/scrape/walk"
	"github.com/divvy-collector/divvy/telemetry"
)

// findTwinsLocked returns the other active, listed targets that have lset, the labels of t. The
// caller must hold mu.
func (p *Pool) findTwinsLocked(t *target, lset telemetry.Labels) []*target {
	if p.byLabels == nil {
		p.byLabels = make(map[uint64][]*target, len(p.targets))
		for _, other := range p.targets {
			p.indexLabelsLocked(other)
		}
	}
	var twins []*target
	for _, other := range p.byLabels[lset.Hash()] {
		if other != t && labels.Equal(other.id.Labels, lset) {
			twins = append(twins, other)
		}
	}
	return twins
}

// indexLabelsLocked adds a target to byLabels, if that has been made. The caller must hold mu.
func (p *Pool) indexLabelsLocked(t *target) {
	if p.byLabels != nil && !t.isGone() {
		h := t.id.Labels.Hash()
		p.byLabels[h] = append(p.byLabels[h], t)
	}
}

// A staleRequest describes the staleness markers to write for a target.
type staleRequest struct {
	set     *settings
	t       *target
	id      *identity
	at      int64 // timestamp of the markers
	reports bool  // the report series, too
	twins   []*target
}

// markStale marks the series of a target stale and releases them. It skips series that a twin
// continues; a twin is a target with the same labels in any pool of the component. Calls are
// serialised, so that the last of several ending twins marks their common series.
func (p *Pool) markStale(req staleRequest) {
	t := req.t
	if req.reports {
		req.twins = append(req.twins, p.commons.findTwins(p, t, req.id.Labels)...)
	}
	p.commons.staleMu.Lock()
	defer p.commons.staleMu.Unlock()
	continued := map[telemetry.Handle]bool{}
	for _, twin := range req.twins {
		twin.mu.Lock()
		for _, h := range twin.cache.Holds() {
			continued[h] = true
		}
		twin.mu.Unlock()
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	w := <-p.walks
	defer func() { p.walks <- w }()
	n, err := w.End(&t.cache, walk.Ending{Target: &req.id.Target, At: req.at, Reports: req.reports, GoesOn: continued})
	if err != nil {
		req.set.log.Warn("cannot send staleness markers of a target", "target", req.id.Shown, "err", err)
	}
	req.set.metrics.forwarded.Add(float64(n))
}
