package targets

import (
	"context"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/fleet/poll"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// A targetTable is an immutable snapshot of the fleet's targets, by component and key.
type targetTable struct {
	at     time.Time
	view   owner.View
	rows   []targetRow
	silent []fleet.Silent

	history ownerHistory
}

// A targetRow is one target. A component without clustering has a row for each node.
type targetRow struct {
	status.Target           // as reported by the node that scraped it last
	owners        []string  // nodes that claim the next slot
	downSince     time.Time // zero: it is not down
	known         []string  // nodes that have discovered it; shared between rows
}

// nodeTargets holds the served targets of a node and its complete target lists.
type nodeTargets struct {
	node string
	servedTargets
	lists [][]status.Target // one for each element of Digests, sorted by key
}

// A tableLoader builds the table of all targets from the lists of the nodes, and caches both. It is
// safe for concurrent use.
type tableLoader struct {
	cfg      *Config
	poller   *poll.Poller
	local    *Local
	observer *fleet.Observer

	rows  poll.Cached[targetTable]
	lists targetListCache
}

// loadTable returns the targets of the fleet, at most a second old. It does not poll the given
// silent nodes.
func (l *tableLoader) loadTable(ctx context.Context, silent ...fleet.Silent) targetTable {
	return l.rows.Get(l.cfg.Now(), poll.CacheTTL, func() targetTable {
		ctx := poll.DetachContext(ctx)
		peers := slices.DeleteFunc(l.cfg.ListLivePeers(), func(p fleet.Peer) bool {
			return slices.ContainsFunc(silent, func(s fleet.Silent) bool { return s.Name == p.Name })
		})

		polled := poll.Peers(ctx, l.poller, peers, poll.Request{Want: poll.WantServed}, l.local.listServed)
		polled.Silent = append(polled.Silent, silent...)
		reports, failed := l.fetchLists(ctx, polled.Responses)

		return targetTable{
			at:      l.cfg.Now(),
			view:    l.cfg.View.Load(),
			rows:    buildRows(reports),
			silent:  fleet.NonNil(append(polled.Silent, failed...)),
			history: newOwnerHistory(l.observer),
		}
	})
}

// expire frees the table if it has not been used recently.
func (l *tableLoader) expire(now time.Time) { l.rows.Expire(now) }

// buildRows merges the targets of all nodes into rows.
func buildRows(reports []nodeTargets) []targetRow {
	p := rowBuilder{index: map[rowKey]int{}}
	for _, group := range p.groupNodes(reports) {
		p.addGroup(group)
	}
	for _, a := range reports {
		p.applyServed(a)
	}
	return dropVariants(p.rows)
}

// dropVariants removes the rows of targets that their owner scrapes with other labels.
func dropVariants(rows []targetRow) []targetRow {
	isUnowned := func(r targetRow) bool { return r.Clustered && r.Fetch != 0 && len(r.owners) == 0 }
	if !slices.ContainsFunc(rows, isUnowned) {
		return rows
	}

	knownBy := map[rowKey][][]string{} // of owned rows, by fetch key
	for i := range rows {
		if r := &rows[i]; r.Clustered && len(r.owners) > 0 {
			key := rowKey{component: r.Component, key: r.Fetch}
			knownBy[key] = append(knownBy[key], r.known)
		}
	}

	return slices.DeleteFunc(rows, func(r targetRow) bool {
		if !isUnowned(r) {
			return false
		}
		owned := knownBy[rowKey{component: r.Component, key: r.Fetch}]
		return slices.ContainsFunc(owned, func(nodes []string) bool { return !slices.Contains(nodes, r.known[0]) })
	})
}

// A rowKey identifies a row. node is empty for clustered targets.
type rowKey struct {
	component string
	key       owner.Key
	node      string
}

// A rowBuilder accumulates the rows of a targetTable.
type rowBuilder struct {
	rows  []targetRow
	index map[rowKey]int // index into rows
}

// A nodeGroup is a set of nodes with the same targets in one component.
type nodeGroup struct {
	digest fleet.Digest
	nodes  []string
	list   []status.Target
}

// A groupKey identifies a nodeGroup.
type groupKey struct {
	listKey
	clustered bool
}

// groupNodes groups the nodes by component and digest, in order of first appearance.
func (b *rowBuilder) groupNodes(reports []nodeTargets) (groups []nodeGroup) {
	at := map[groupKey]int{}
	for _, a := range reports {
		for i, d := range a.Digests {
			key := groupKey{listKey{d.Component, d.Hash}, d.Clustered}
			g, ok := at[key]
			if !ok {
				g = len(groups)
				at[key] = g
				groups = append(groups, nodeGroup{digest: d, list: a.lists[i]})
			}
			groups[g].nodes = append(groups[g].nodes, a.node)
		}
	}

	for _, g := range groups {
		slices.Sort(g.nodes)
	}
	return groups
}

// addGroup adds the targets of a group.
func (b *rowBuilder) addGroup(g nodeGroup) {
	if !g.digest.Clustered {
		for i, node := range g.nodes {
			b.addRows(g, g.nodes[i:i+1], node)
		}
		return
	}
	b.addRows(g, g.nodes, "")
}

// addRows adds the targets of g as discovered by nodes. owner is the only node that scrapes them,
// or "" if they are clustered.
func (b *rowBuilder) addRows(g nodeGroup, nodes []string, owner string) {
	merged := map[*string][]string{} // the union of nodes and a row's known list, by that list
	for i := range g.list {
		t := &g.list[i]
		key := rowKey{g.digest.Component, t.Key, owner}
		if at, ok := b.index[key]; ok {
			known := b.rows[at].known
			if merged[&known[0]] == nil {
				all := slices.Concat(known, nodes)
				slices.Sort(all)
				merged[&known[0]] = slices.Compact(all)
			}
			b.rows[at].known = merged[&known[0]]
			continue
		}

		b.index[key] = len(b.rows)
		r := targetRow{Target: *t, known: nodes}
		r.Health = status.Unknown
		r.Scrape = status.Scrape{}
		b.rows = append(b.rows, r)
	}
}

// applyServed updates the rows with the ownership and last scrapes that a node reports.
func (b *rowBuilder) applyServed(a nodeTargets) {
	for i := range a.Targets {
		s := &a.Targets[i]
		if s.Set < 0 || s.Set >= len(a.Digests) {
			continue // invalid response
		}

		key := rowKey{component: a.Digests[s.Set].Component, key: s.Key}
		if !a.Digests[s.Set].Clustered {
			key.node = a.node
		}
		at, ok := b.index[key]
		if !ok {
			continue // the target appeared between two responses
		}

		r := &b.rows[at]
		if s.Owned {
			r.owners = append(r.owners, a.node)
		}
		if scrape := s.lastScrape(); scrape.At.After(r.At) || r.At.IsZero() {
			r.Health = s.Health
			r.Scrape = scrape
			r.downSince = time.Time{}
			if s.Since != 0 && s.Health == status.Down {
				r.downSince = time.Unix(0, s.Since)
			}
		}
	}
}
