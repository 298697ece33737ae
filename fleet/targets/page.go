package targets

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/fleet/poll"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// A pagePart is one node's contribution to a Page: the number of its owned targets that match the
// query, and the first of them in sort order. So the traffic for a page depends on its length, not
// on the number of targets.
//
// Parts can be merged only if all nodes have the same targets and the same View. Otherwise the page
// is selected from a table of all targets, which shows the disagreements.
type pagePart struct {
	Digests []fleet.Digest `json:"digests"`
	View    string         `json:"view"`
	Total   int            `json:"total"`
	Shared  int            `json:"shared"` // the clustered targets in Total that all nodes list
	Counts  fleet.Counts   `json:"counts"`
	NoLabel []string       `json:"noLabel,omitempty"`
	Rows    []wireRow      `json:"rows"`
	Jobs    jobCounts      `json:"jobs,omitempty"`
}

// A wireRow is the encoding of a targetRow between nodes.
type wireRow struct {
	status.Target
	DownSince time.Time `json:"downSince,omitzero"`
}

// A targetPager builds pages of the fleet's targets, and this node's parts of them. It is safe for
// concurrent use.
type targetPager struct {
	cfg      *Config
	poller   *poll.Poller
	local    *Local
	outages  *outageTracker
	observer *fleet.Observer
	table    *tableLoader

	pages queryCache[Page]     // for users' queries
	parts queryCache[pagePart] // for peers' queries
}

// loadPage returns the page for m, at most a second old.
func (p *targetPager) loadPage(ctx context.Context, m matcher) Page {
	build := func() Page { return p.buildPage(poll.DetachContext(ctx), m) }
	return p.pages.entryFor(m.TargetQuery).Get(p.cfg.Now(), poll.CacheTTL, build)
}

// loadPagePart returns this node's part of a page, at most a second old unless there are very many
// targets.
func (p *targetPager) loadPagePart(m matcher) pagePart {
	build := func() pagePart { return p.buildPagePart(m) }
	return p.parts.entryFor(m.TargetQuery).GetThrottled(p.cfg.Now(), poll.CacheTTL, build)
}

// buildPagePart computes this node's part of a page.
func (p *targetPager) buildPagePart(m matcher) pagePart {
	inv := p.local.loadInventory()
	now := p.cfg.Now()
	view := p.cfg.View.Load()
	part := pagePart{Digests: p.local.markPartial(inv.digests()), View: HashView(view, now)}
	part.Jobs = newJobCounts(m.TargetQuery)

	outages := p.outages.snapshot()
	first := topK{size: m.Offset + m.Limit, compare: m.compareFunc()}
	row := new(targetRow) // reused until first retains it
	absent := m.requiredLabels()
	wantsOtherOwner := m.Owner != "" && m.Owner != p.cfg.Self

	for i := range inv.sets {
		for j := range inv.sets[i].targets {
			t := &inv.sets[i].targets[j]
			if !isOwnedBy(t, view, p.cfg.Self, now) {
				continue
			}

			part.Total++
			if t.Clustered && !part.Digests[i].IsPartial {
				part.Shared++
			}
			absent = removePresentLabels(absent, t)
			if wantsOtherOwner || !m.matchesTarget(t) {
				continue
			}

			*row = targetRow{Target: *t}
			outages.applyTo(row)
			part.Counts.Add(row.Health, 1)
			part.Jobs.addTarget(&row.Target)

			l := rowWithOwner{row, p.cfg.Self}
			if m.matchesHealth(row.Health) && first.isCandidate(l) {
				first.add(l)
				row = new(targetRow)
			}
		}
	}

	part.NoLabel = absent
	part.Rows = []wireRow{}
	for _, l := range first.sortedRows() {
		part.Rows = append(part.Rows, wireRow{l.Target, l.downSince})
	}
	return part
}

// applyOutage updates r from an outage that the current or previous owner observed.
func (r *targetRow) applyOutage(out outage) {
	if out.At.After(r.At) {
		r.Health = status.Down
		r.Scrape = status.Scrape{Slot: out.At, At: out.At, Err: out.Err}
	}
	if r.Health == status.Down {
		r.downSince = out.Since
	}
}

// buildPage returns the page for m. It merges the nodes' parts if they are consistent, and
// otherwise uses the table of all targets.
func (p *targetPager) buildPage(ctx context.Context, m matcher) Page {
	req := poll.Request{Want: poll.WantPart, Query: &m.TargetQuery}
	polled := poll.All(ctx, p.poller, req, func() pagePart { return p.loadPagePart(m) })
	if !needsTable(polled, m.TargetQuery) {
		return p.mergePageParts(polled, m)
	}

	t := p.table.loadTable(ctx, polled.Silent...)
	return t.selectPage(m)
}

// maxTableTargets is the number of targets up to which a node with shared discovery fetches the lists
// of all nodes. Its memory may not suffice for more.
const maxTableTargets = 50_000

// needsTable reports whether the parts may lack targets that a table of all would show.
func needsTable(polled poll.Result[pagePart], q fleet.TargetQuery) bool {
	isPartial := false
	var total, matched int
	for i := range polled.Responses {
		p := &polled.Responses[i].Value
		isPartial = isPartial || slices.ContainsFunc(p.Digests, func(d fleet.Digest) bool { return d.IsPartial })
		total += p.Total
		matched += p.Counts.ForHealth("")
	}

	if isPartial && total > maxTableTargets {
		return false
	}

	isSearch := q.Key != 0 || q.URL != "" || q.Text != ""
	mayBeUnowned := isPartial && matched == 0 && isSearch
	return len(polled.Silent) > 0 || !arePartsConsistent(polled.Responses) || mayBeUnowned
}

// mergePageParts merges the parts of all nodes into a page.
func (p *targetPager) mergePageParts(polled poll.Result[pagePart], m matcher) Page {
	t := targetTable{
		at:      p.cfg.Now(),
		view:    p.cfg.View.Load(),
		silent:  fleet.NonNil(polled.Silent),
		history: newOwnerHistory(p.observer),
	}

	var nodes []string
	for _, s := range polled.Responses {
		nodes = append(nodes, s.Node)
	}
	slices.Sort(nodes)

	page := Page{Offset: m.Offset, Targets: []Placement{}, Silent: t.silent, Jobs: newJobCounts(m.TargetQuery)}
	page.NoLabel = polled.Responses[0].Value.NoLabel
	var found []rowWithOwner
	for i := range polled.Responses {
		s := &polled.Responses[i]
		page.addTotals(&s.Value)
		for _, r := range s.Value.Rows {
			row := &targetRow{Target: r.Target, owners: []string{s.Node}, downSince: r.DownSince}
			row.known = t.inferKnownBy(&row.Target, s, nodes)
			found = append(found, rowWithOwner{row, s.Node})
		}
	}
	page.Matched = page.Counts.ForHealth(m.Health)

	slices.SortStableFunc(found, m.compareFunc())
	for _, l := range found[min(m.Offset, len(found)):min(m.Offset+m.Limit, len(found))] {
		page.Targets = append(page.Targets, t.buildPlacement(l.targetRow))
	}
	return page
}

// addTotals adds the counts of a part, and keeps only the absent labels that the part lacks too.
func (p *Page) addTotals(part *pagePart) {
	isPresent := func(name string) bool { return !slices.Contains(part.NoLabel, name) }
	p.NoLabel = slices.DeleteFunc(slices.Clone(p.NoLabel), isPresent)

	p.Total += part.Total
	p.Counts.Up += part.Counts.Up
	p.Counts.Down += part.Counts.Down
	p.Counts.Unknown += part.Counts.Unknown
	jobCounts(p.Jobs).addAll(part.Jobs)
}

// inferKnownBy returns the sorted names of the nodes that list a target from the part of its owner.
// all has the names of all nodes.
func (t *targetTable) inferKnownBy(target *status.Target, part *poll.Response[pagePart], all []string) []string {
	if !target.Clustered {
		return []string{part.Node}
	}

	isPartial := func(d fleet.Digest) bool { return d.IsPartial && d.Component == target.Component }
	if !slices.ContainsFunc(part.Value.Digests, isPartial) {
		return all
	}

	successor, ok := t.view.SuccessorOf(target.Locator(), t.at)
	if !ok || successor.Name == part.Node {
		return []string{part.Node}
	}
	return []string{min(part.Node, successor.Name), max(part.Node, successor.Name)}
}

// arePartsConsistent reports whether all nodes have the same clustered targets and the same View,
// and leave no target unowned.
func arePartsConsistent(polled []poll.Response[pagePart]) bool {
	shared := func(p *pagePart) []fleet.Digest {
		var list []fleet.Digest
		for _, d := range p.Digests {
			if d.Clustered && !d.IsPartial {
				list = append(list, fleet.Digest{Component: d.Component, Hash: d.Hash})
			}
		}
		slices.SortFunc(list, func(a, b fleet.Digest) int { return cmp.Compare(a.Component, b.Component) })
		return list
	}

	first := shared(&polled[0].Value)
	owned := 0
	for i := range polled {
		p := &polled[i].Value
		owned += p.Shared
		if p.View != polled[0].Value.View || !slices.Equal(shared(p), first) {
			return false
		}
	}

	known := 0
	for _, d := range polled[0].Value.Digests {
		if d.Clustered && !d.IsPartial {
			known += d.Count
		}
	}
	return owned == known
}

// A Page is part of a list of placements.
type Page struct {
	Total   int            `json:"total"`             // targets of the fleet
	Matched int            `json:"matched"`           // targets that match the query
	Counts  fleet.Counts   `json:"counts"`            // matching targets by health, ignoring TargetQuery.Health
	NoLabel []string       `json:"noLabel,omitempty"` // labels that the query requires and no target has
	Offset  int            `json:"offset"`
	Targets []Placement    `json:"targets"`
	Silent  []fleet.Silent `json:"silent"`

	Jobs map[string]fleet.Counts `json:"jobs,omitempty"` // Counts for each job, if TargetQuery.ByJob is set

	Dropped Dropped `json:"dropped,omitzero"` // only in a response of /api/v0/fleet/owner without a match
}
