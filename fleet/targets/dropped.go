package targets

import (
	"cmp"
	"context"
	"fmt"
	"net/url"
	"slices"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/fleet/poll"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/selector"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// With shared discovery, a node applies rules only to the pods of some hosts. A dropped target of
// such a pod is reported by the owner of its host, and any other one by the queried node.

// maxDropped is the number of dropped targets that a node sends at most.
const maxDropped = 200

// Dropped is the result of a DroppedQuery.
type Dropped struct {
	Count   int                  `json:"count"`
	Targets []status.Relabelling `json:"targets"` // the first ones
	Silent  []fleet.Silent       `json:"silent,omitempty"`
}

// FindDropped returns the targets with the URL or the labels of q that rules drop on any node.
func (f *Finder) FindDropped(ctx context.Context, q fleet.TargetQuery) Dropped {
	limit := cmp.Or(max(q.Limit, 0), maxDropped)
	isLocal := func(before telemetry.Labels) bool { return !f.IsReportedByPeer(before) }

	for _, text := range listDroppedSearches(q) {
		search := fleet.DroppedQuery{Text: text, Limit: limit, WithMonitors: true}
		local := f.searchDropped(search, isLocal)

		all := f.FindDroppedByPeers(ctx, search)
		all.Count += local.Count
		all.Targets = append(local.Targets, all.Targets...)
		if all.Count > 0 {
			all.Targets = all.Targets[:min(len(all.Targets), limit)]
			return all
		}
	}
	return Dropped{}
}

// listDroppedSearches returns selectors for the targets of q, the most exact first. Before the rules
// a target has no URL, and usually neither job nor instance, so its address stands for these.
func listDroppedSearches(q fleet.TargetQuery) (searches []string) {
	addAddress := func(address string) {
		if address != "" {
			searches = append(searches, fmt.Sprintf("{%s=%q}", model.AddressLabel, address))
		}
	}

	if u, err := url.Parse(q.URL); err == nil {
		addAddress(u.Host)
	}

	matchers, err := selector.ParseForTargets(q.Matchers)
	if err != nil || len(matchers) == 0 {
		return searches
	}

	searches = append(searches, q.Matchers)
	for _, m := range matchers {
		if m.Name == model.InstanceLabel && m.Type == labels.MatchEqual {
			addAddress(m.Value)
		}
	}
	return searches
}

// FindDroppedByPeers returns the dropped targets that other nodes report.
func (f *Finder) FindDroppedByPeers(ctx context.Context, q fleet.DroppedQuery) (all Dropped) {
	if !f.cfg.View.Load().SharesDiscovery(f.cfg.Now()) {
		return all
	}

	polled := poll.All(ctx, f.poller, poll.Request{Want: poll.WantDropped, Dropped: &q}, func() Dropped { return Dropped{} })
	for _, d := range polled.Values() {
		all.Count += d.Count
		all.Targets = append(all.Targets, d.Targets...)
	}
	all.Silent = polled.Silent
	return all
}

// IsReportedByPeer reports whether FindDroppedByPeers covers a target with these labels before the rules.
func (f *Finder) IsReportedByPeer(before telemetry.Labels) bool {
	m, ok := f.findHostOwner(before)
	return ok && m.Name != f.cfg.Self
}

// findHostOwner returns the owner of the host of a target that shared discovery has found.
func (f *Finder) findHostOwner(target telemetry.Labels) (owner.Member, bool) {
	host := target.Get(owner.PodHostLabel)
	view := f.cfg.View.Load()
	now := f.cfg.Now()
	if host == "" || !view.SharesDiscovery(now) {
		return owner.Member{}, false
	}
	return view.OwnerOf(owner.HostLocator(host), now)
}

// findDropped returns the dropped targets of the hosts that this node owns.
func (f *Finder) findDropped(q fleet.DroppedQuery) Dropped {
	return f.searchDropped(q, func(before telemetry.Labels) bool {
		m, ok := f.findHostOwner(before)
		return ok && m.Name == f.cfg.Self
	})
}

// searchDropped returns the dropped targets of this node that match q and isIncluded.
func (f *Finder) searchDropped(q fleet.DroppedQuery, isIncluded func(before telemetry.Labels) bool) (d Dropped) {
	matches := selector.ParseSearch(q.Text)
	if matches == nil || f.cfg.Explain == nil {
		return d
	}

	d.Targets = f.cfg.Explain(func(before, after telemetry.Labels) bool {
		if before.IsEmpty() { // monitors ask in this way whether to compute their dropped targets
			return q.WithMonitors
		}
		if !after.IsEmpty() || !matches(status.HideLabels(before)) || !isIncluded(before) {
			return false
		}

		d.Count++
		return d.Count <= min(q.Limit, maxDropped)
	})

	d.Targets = slices.DeleteFunc(d.Targets, func(t status.Relabelling) bool { return t.Before.IsEmpty() })
	return d
}
