package report

import (
	"context"

	"github.com/divvy-collector/divvy/fleet/owner"
	"github.com/divvy-collector/divvy/fleet/report/selector"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// With shared discovery, a node applies rules only to the pods of some hosts. A dropped target of
// such a pod is reported by the owner of its host, and any other one by the queried node.

// maxDropped is the number of dropped targets that a node sends at most.
const maxDropped = 200

// A DroppedQuery searches the targets that rules drop.
type DroppedQuery struct {
	Text  string `json:"text"`  // see selector.ParseSearch
	Limit int    `json:"limit"` // maximum number of targets from each node
}

// Dropped is the result of a DroppedQuery.
type Dropped struct {
	Count   int                  `json:"count"`
	Targets []status.Relabelling `json:"targets"` // the first ones
	Silent  []Silent             `json:"silent,omitempty"`
}

// FindDroppedByPeers returns the dropped targets that other nodes report.
func (r *Reporter) FindDroppedByPeers(ctx context.Context, q DroppedQuery) (all Dropped) {
	if !r.cfg.View.Load().SharesDiscovery(r.cfg.Now()) {
		return all
	}

	polled := pollAll(ctx, r.poller, request{Want: wantDropped, Dropped: &q}, func() Dropped { return Dropped{} })
	for _, d := range polled.values() {
		all.Count += d.Count
		all.Targets = append(all.Targets, d.Targets...)
	}
	all.Silent = polled.silent
	return all
}

// IsReportedByPeer reports whether FindDroppedByPeers covers a target with these labels before the rules.
func (r *Reporter) IsReportedByPeer(before telemetry.Labels) bool {
	m, ok := r.findHostOwner(before)
	return ok && m.Name != r.cfg.Self
}

// findHostOwner returns the owner of the host of a target that shared discovery has found.
func (r *Reporter) findHostOwner(target telemetry.Labels) (owner.Member, bool) {
	host := target.Get(owner.PodHostLabel)
	view := r.cfg.View.Load()
	now := r.cfg.Now()
	if host == "" || !view.SharesDiscovery(now) {
		return owner.Member{}, false
	}
	return view.OwnerOf(owner.HostSpot(host), now)
}

// findDropped returns the dropped targets of the hosts that this node owns.
func (r *Reporter) findDropped(q DroppedQuery) (d Dropped) {
	matches := selector.ParseSearch(q.Text)
	if matches == nil || r.cfg.Explain == nil {
		return d
	}

	d.Targets = r.cfg.Explain(func(before, after telemetry.Labels) bool {
		if !after.IsEmpty() || !matches(status.HideLabels(before)) {
			return false
		}
		if m, ok := r.findHostOwner(before); !ok || m.Name != r.cfg.Self {
			return false
		}

		d.Count++
		return d.Count <= min(q.Limit, maxDropped)
	})
	return d
}
