package report

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/telemetry/status"
)

// A pagePart is one node's contribution to a Page: the number of its owned targets that match the
// query, and the first of them in sort order. So the traffic for a page depends on its length, not
// on the number of targets.
//
// Parts can be merged only if all nodes have the same targets and the same View. Otherwise the page
// is selected from a table of all targets, which shows the disagreements.
type pagePart struct {
	Digests []Digest  `json:"digests"`
	View    string    `json:"view"`
	Total   int       `json:"total"`
	Shared  int       `json:"shared"` // the clustered targets in Total that all nodes list
	Counts  Counts    `json:"counts"`
	NoLabel []string  `json:"noLabel,omitempty"`
	Rows    []wireRow `json:"rows"`
}

// A wireRow is the encoding of a targetRow between nodes.
type wireRow struct {
	status.Target
	DownSince time.Time `json:"downSince,omitzero"`
}

// Counts holds the number of targets by health.
type Counts struct {
	Up      int `json:"up"`
	Down    int `json:"down"`
	Unknown int `json:"unknown"`
}

// add counts n targets.
func (c *Counts) add(health string, n int) {
	switch health {
	case status.Up:
		c.Up += n
	case status.Down:
		c.Down += n
	default:
		c.Unknown += n
	}
}

// forHealth returns the number of targets with the given health, or the total for "".
func (c Counts) forHealth(health string) int {
	switch health {
	case "":
		return c.Up + c.Down + c.Unknown
	case status.Up:
		return c.Up
	case status.Down:
		return c.Down
	}
	return c.Unknown
}

// loadPagePart returns this node's part of a page, at most a second old unless there are
// very many targets.
func (r *Reporter) loadPagePart(m matcher) pagePart {
	return r.parts.entryFor(m.Query).getThrottled(r.cfg.Now(), cacheTTL, func() pagePart { return r.buildPagePart(m) })
}

// buildPagePart computes this node's part of a page.
func (r *Reporter) buildPagePart(m matcher) pagePart {
	inv, now, view := r.loadInventory(), r.cfg.Now(), r.cfg.View.Load()
	b := r.buildBrief()
	p := pagePart{Digests: r.markPartial(inv.digests()), View: b.View}
	down, first := r.outages.snapshot(), topK{size: m.Offset + m.Limit, compare: m.compareFunc()}
	one := new(targetRow) // reused until first retains it
	absent := m.requiredLabels()
	for i := range inv.sets {
		for j := range inv.sets[i].targets {
			t := &inv.sets[i].targets[j]
			if !isOwnedBy(t, view, r.cfg.Self, now) {
				continue
			}
			p.Total++
			if t.Clustered && !p.Digests[i].IsPartial {
				p.Shared++
			}
			absent = removePresentLabels(absent, t)
			if !m.matchesTarget(t) || m.Owner != "" && m.Owner != r.cfg.Self {
				continue
			}
			*one = targetRow{Target: *t}
			if out, ok := down[rowKey{component: t.Component, key: t.Key}]; ok {
				one.applyOutage(out)
			}
			p.Counts.add(one.Health, 1)
			if l := (rowWithOwner{one, r.cfg.Self}); (m.Health == "" || m.Health == one.Health) && first.isCandidate(l) {
				first.add(l)
				one = new(targetRow)
			}
		}
	}
	p.Rows, p.NoLabel = []wireRow{}, absent
	for _, l := range first.sortedRows() {
		p.Rows = append(p.Rows, wireRow{l.Target, l.downSince})
	}
	return p
}

// applyOutage updates r from an outage that the current or previous owner observed.
func (r *targetRow) applyOutage(out Outage) {
	if out.At.After(r.At) {
		r.Health, r.Scrape = status.Down, status.Scrape{Slot: out.At, At: out.At, Err: out.Err}
	}
	if r.Health == status.Down {
		r.downSince = out.Since
	}
}

// snapshot returns a copy of all known outages.
func (o *outageTracker) snapshot() map[rowKey]Outage {
	o.mu.Lock()
	defer o.mu.Unlock()
	return maps.Clone(o.known)
}

// A topK keeps the first size rows in the order of compare.
type topK struct {
	size    int
	compare func(a, b rowWithOwner) int
	kept    []rowWithOwner
	cutoff  *rowWithOwner // the last row that is still a candidate; nil: all rows are
}

// isCandidate reports whether l can be among the first size rows.
func (t *topK) isCandidate(l rowWithOwner) bool {
	return t.size > 0 && (t.cutoff == nil || t.compare(l, *t.cutoff) < 0)
}

// add adds a candidate.
func (t *topK) add(l rowWithOwner) {
	t.kept = append(t.kept, l)
	if len(t.kept) >= 2*t.size+100 {
		t.truncate()
	}
}

// truncate sorts the rows and keeps the first size of them.
func (t *topK) truncate() {
	slices.SortStableFunc(t.kept, t.compare)
	if len(t.kept) > t.size {
		clear(t.kept[t.size:])
		t.kept = t.kept[:t.size]
		last := t.kept[t.size-1]
		t.cutoff = &last
	}
}

// sortedRows returns the first size rows in order.
func (t *topK) sortedRows() []rowWithOwner {
	t.truncate()
	return t.kept
}

// A queryCache caches results by query, so that concurrent identical queries share the work.
type queryCache[T any] struct {
	mu      sync.Mutex
	entries map[Query]*cachedValue[T]
}

// maxCachedQueries is the size above which a queryCache is cleared.
const maxCachedQueries = 64

// entryFor returns the cache entry of q, and creates it if necessary.
func (c *queryCache[T]) entryFor(q Query) *cachedValue[T] {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.entries == nil || len(c.entries) > maxCachedQueries {
		c.entries = map[Query]*cachedValue[T]{}
	}
	if c.entries[q] == nil {
		c.entries[q] = new(cachedValue[T])
	}
	return c.entries[q]
}

// buildPage returns the page for m. It merges the nodes' parts if they are consistent, and
// otherwise uses the table of all targets.
func (r *Reporter) buildPage(ctx context.Context, m matcher) Page {
	polled := pollAll(ctx, r, request{Want: wantPart, Query: &m.Query}, func() pagePart { return r.loadPagePart(m) })
	if needsTable(polled, m.Query) {
		t := r.loadTable(ctx, polled.silent...)
		return t.selectPage(m)
	}
	return r.mergePageParts(polled, m)
}

// maxTableTargets is the number of targets up to which a node with shared discovery fetches the lists
// of all nodes. Its memory may not suffice for more.
const maxTableTargets = 50_000

// needsTable reports whether the parts may lack targets that a table of all would show.
func needsTable(polled pollResult[pagePart], q Query) bool {
	isPartial, total, matched := false, 0, 0
	for i := range polled.responses {
		p := &polled.responses[i].value
		isPartial = isPartial || slices.ContainsFunc(p.Digests, func(d Digest) bool { return d.IsPartial })
		total, matched = total+p.Total, matched+p.Counts.forHealth("")
	}
	if isPartial && total > maxTableTargets {
		return false
	}
	mayBeUnowned := isPartial && matched == 0 && (q.Key != 0 || q.URL != "" || q.Text != "")
	return len(polled.silent) > 0 || !arePartsConsistent(polled.responses) || mayBeUnowned
}

// mergePageParts merges the parts of all nodes into a page.
func (r *Reporter) mergePageParts(polled pollResult[pagePart], m matcher) Page {
	t := targetTable{at: r.cfg.Now(), view: r.cfg.View.Load(), silent: nonNil(polled.silent), history: newOwnerHistory(&r.timeline)}
	var nodes []string
	for _, s := range polled.responses {
		nodes = append(nodes, s.node)
	}
	slices.Sort(nodes)
	p := Page{Offset: m.Offset, Targets: []Placement{}, Silent: t.silent}
	p.NoLabel = polled.responses[0].value.NoLabel
	var found []rowWithOwner
	for _, s := range polled.responses {
		p.NoLabel = slices.DeleteFunc(slices.Clone(p.NoLabel), func(name string) bool { return !slices.Contains(s.value.NoLabel, name) })
		p.Total += s.value.Total
		p.Counts.Up += s.value.Counts.Up
		p.Counts.Down += s.value.Counts.Down
		p.Counts.Unknown += s.value.Counts.Unknown
		for _, one := range s.value.Rows {
			known := nodes
			if !one.Clustered {
				known = []string{s.node}
			} else if slices.ContainsFunc(s.value.Digests, func(d Digest) bool { return d.IsPartial && d.Component == one.Component }) {
				known = []string{s.node}
				if successor, ok := t.view.HeirOf(one.Spot(), t.at); ok && successor.Name != s.node {
					known = []string{min(s.node, successor.Name), max(s.node, successor.Name)}
				}
			}
			found = append(found, rowWithOwner{&targetRow{Target: one.Target, owners: []string{s.node}, known: known, downSince: one.DownSince}, s.node})
		}
	}
	p.Matched = p.Counts.forHealth(m.Health)
	slices.SortStableFunc(found, m.compareFunc())
	for _, l := range found[min(m.Offset, len(found)):min(m.Offset+m.Limit, len(found))] {
		p.Targets = append(p.Targets, t.buildPlacement(l.targetRow))
	}
	return p
}

// arePartsConsistent reports whether all nodes have the same clustered targets and the same View,
// and leave no target unowned.
func arePartsConsistent(polled []nodeResponse[pagePart]) bool {
	shared := func(p *pagePart) []Digest {
		var list []Digest
		for _, d := range p.Digests {
			if d.Clustered && !d.IsPartial {
				list = append(list, Digest{Component: d.Component, Hash: d.Hash})
			}
		}
		slices.SortFunc(list, func(a, b Digest) int { return cmp.Compare(a.Component, b.Component) })
		return list
	}
	first, owned, known := shared(&polled[0].value), 0, 0
	for i := range polled {
		p := &polled[i].value
		owned += p.Shared
		if p.View != polled[0].value.View || !slices.Equal(shared(p), first) {
			return false
		}
	}
	for _, d := range polled[0].value.Digests {
		if d.Clustered && !d.IsPartial {
			known += d.Count
		}
	}
	return owned == known
}
