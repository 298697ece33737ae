package scrape

import (
	"slices"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/telemetry/status"
)

// A listed target has no staleness markers when its pool stops or it moves, because its series usually
// continue. They do not if the component is removed or has another job, here after a reload or on the new owner
// during a rollout. In both cases the pool therefore asks Config.FindEnded.

// FindListing returns whether the pool continues the series of a target of another component or node.
func (p *Pool) FindListing(ref status.TargetRef) status.Listing {
	p.mu.Lock()
	defer p.mu.Unlock()

	list := p.inventory.list
	if e, ok := list.find(ref.Key); ok {
		if labels.StableHash(e.buildIdentity(list.set).Labels) == ref.Labels {
			return status.Continued
		}
		return status.Relabelled
	}

	// The discovery of a new component may be new too.
	awaitsTargets := !p.hasStarted && len(list.entries) == 0
	if awaitsTargets && (ref.Job == "" || ref.Job == p.set.cfg.JobName) {
		return status.Continued
	}
	return status.Unlisted
}

// endServed marks the series that this node has last scraped stale, unless it continues them after the pool has
// stopped. It waits for the markers.
func (h *handovers) endServed() {
	h.poolMu.Lock()
	var served []*target
	for _, t := range h.active.byKey {
		if t.custody.Ours() && !t.isGone() {
			served = append(served, t)
		}
	}
	h.checkEndingLocked("", served)
	h.poolMu.Unlock()

	h.tasks.Wait()
}

// checkEndingLocked starts a task that marks the series of targets stale, unless node continues them. "" is
// this node. The caller must hold poolMu.
func (h *handovers) checkEndingLocked(node string, targets []*target) {
	set := h.settings()
	if set.cfg.FindEnded == nil || len(targets) == 0 {
		return
	}

	refs := make([]status.TargetRef, len(targets))
	for i, t := range targets {
		refs[i] = status.TargetRef{Key: t.id.key, Labels: labels.StableHash(t.id.Labels)}
		if job := t.id.Labels.Get(model.JobLabel); job == set.cfg.JobName && !set.cfg.FinalKeys {
			refs[i].Job = job
		}
	}

	h.tasks.Go(func() {
		ended := set.cfg.FindEnded(node, refs)
		slices.Sort(ended)

		h.poolMu.Lock()
		defer h.poolMu.Unlock()
		for _, t := range targets {
			_, hasEnded := slices.BinarySearch(ended, t.id.key)
			hasReturned := node != "" && t.custody.Ours()
			if hasEnded && !hasReturned {
				h.endSeriesLocked(t)
			}
		}
	})
}

// endSeriesLocked marks all series of t stale after its scrapes in flight. The caller must hold poolMu.
func (h *handovers) endSeriesLocked(t *target) {
	req := staleRequest{set: h.settings(), t: t, id: t.id, reports: true, twins: h.active.findTwins(t, t.id.Labels)}
	h.tasks.enqueueLocked(t, func() {
		req.at = time.Now().UnixMilli() + 1 // the last sample may be of this millisecond
		h.markStale(req)
	})
}
