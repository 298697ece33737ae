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

// A part is what one node adds to a page: of the targets that it scrapes, how
// many the query selects, and the first of them in its order. So what a page
// costs on the wire depends on its length, not on the number of targets.
//
// Parts make up a page only if all nodes know the same targets and see the same
// owners. Else the page is cut out of a table of all targets, which shows where
// they disagree.
type part struct {
	Digests []Digest `json:"digests"`
	View    string   `json:"view"`
	Total   int      `json:"total"`
	Shared  int      `json:"shared"` // of them, those that nodes share out and all list
	Counts  Counts   `json:"counts"`
	NoLabel []string `json:"noLabel,omitempty"`
	Rows    []serial `json:"rows"`
}

// A serial is a row as nodes send it.
type serial struct {
	status.Target
	DownSince time.Time `json:"downSince,omitzero"`
}

// Counts is how many targets there are of each health.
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

// of returns how many have a health; "": any.
func (c Counts) of(health string) int {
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

// part returns this node's part of a page, at most a second old unless there are
// very many targets.
func (r *Reporter) part(m matcher) part {
	return r.parts.of(m.Query).paced(r.cfg.Now(), fresh, func() part { return r.newPart(m) })
}

// newPart makes this node's part of a page.
func (r *Reporter) newPart(m matcher) part {
	inv, now, view := r.inventory(), r.cfg.Now(), r.cfg.View.Load()
	b := r.brief()
	p := part{Digests: r.markPartial(inv.digests()), View: b.View}
	down, first := r.down.all(), top{size: m.Offset + m.Limit, less: m.order()}
	one := new(row) // another one once this is kept
	absent := m.asked()
	for i := range inv.sets {
		for j := range inv.sets[i].targets {
			t := &inv.sets[i].targets[j]
			if !owns(t, view, r.cfg.Self, now) {
				continue
			}
			p.Total++
			if t.Clustered && !p.Digests[i].IsPartial {
				p.Shared++
			}
			absent = without(absent, t)
			if !m.selects(t) || m.Owner != "" && m.Owner != r.cfg.Self {
				continue
			}
			*one = row{Target: *t}
			if out, ok := down[rowKey{component: t.Component, key: t.Key}]; ok {
				one.fall(out)
			}
			p.Counts.add(one.Health, 1)
			if l := (located{one, r.cfg.Self}); (m.Health == "" || m.Health == one.Health) && first.admits(l) {
				first.add(l)
				one = new(row)
			}
		}
	}
	p.Rows, p.NoLabel = []serial{}, absent
	for _, l := range first.list() {
		p.Rows = append(p.Rows, serial{l.Target, l.downSince})
	}
	return p
}

// fall notes that a target is down, as its owner or the one before has seen it.
func (r *row) fall(out Outage) {
	if out.At.After(r.At) {
		r.Health, r.Scrape = status.Down, status.Scrape{Slot: out.At, At: out.At, Err: out.Err}
	}
	if r.Health == status.Down {
		r.downSince = out.Since
	}
}

// all returns what is known to be down.
func (o *outages) all() map[rowKey]Outage {
	o.mu.Lock()
	defer o.mu.Unlock()
	return maps.Clone(o.known)
}

// top keeps the first of many in an order.
type top struct {
	size int
	less func(a, b located) int
	kept []located
	last *located // the worst that can still be among them; nil: any can
}

// admits reports whether l can be among the first.
func (t *top) admits(l located) bool {
	return t.size > 0 && (t.last == nil || t.less(l, *t.last) < 0)
}

// add keeps one that may be among the first.
func (t *top) add(l located) {
	t.kept = append(t.kept, l)
	if len(t.kept) >= 2*t.size+100 {
		t.cut()
	}
}

// cut forgets those that are not among the first.
func (t *top) cut() {
	slices.SortStableFunc(t.kept, t.less)
	if len(t.kept) > t.size {
		clear(t.kept[t.size:])
		t.kept = t.kept[:t.size]
		last := t.kept[t.size-1]
		t.last = &last
	}
}

// list returns the first ones in order.
func (t *top) list() []located {
	t.cut()
	return t.kept
}

// answers remembers what was answered to queries, for those who ask the same at
// the same time.
type answers[T any] struct {
	mu    sync.Mutex
	known map[Query]*memo[T]
}

// maxAnswers is how many queries are remembered.
const maxAnswers = 64

// of returns what is remembered of q.
func (a *answers[T]) of(q Query) *memo[T] {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.known == nil || len(a.known) > maxAnswers {
		a.known = map[Query]*memo[T]{}
	}
	if a.known[q] == nil {
		a.known[q] = new(memo[T])
	}
	return a.known[q]
}

// page returns the page that m asks for: made of parts if they fit together, and
// else out of the table of all targets.
func (r *Reporter) page(ctx context.Context, m matcher) Page {
	heard := ask(ctx, r, request{Want: wantPart, Query: &m.Query}, func() part { return r.part(m) })
	if needsTable(heard, m.Query) {
		t := r.table(ctx, heard.silent...)
		return t.page(m)
	}
	return r.assemble(heard, m)
}

// maxTabulated is the number of targets up to which a node with shared discovery fetches the lists
// of all nodes. Its memory may not suffice for more.
const maxTabulated = 50_000

// needsTable reports whether the parts may lack targets that a table of all would show.
func needsTable(heard hearing[part], q Query) bool {
	isPartial, total, matched := false, 0, 0
	for i := range heard.said {
		p := &heard.said[i].what
		isPartial = isPartial || slices.ContainsFunc(p.Digests, func(d Digest) bool { return d.IsPartial })
		total, matched = total+p.Total, matched+p.Counts.of("")
	}
	if isPartial && total > maxTabulated {
		return false
	}
	mayBeUnowned := isPartial && matched == 0 && (q.Key != 0 || q.URL != "" || q.Text != "")
	return len(heard.silent) > 0 || !agree(heard.said) || mayBeUnowned
}

// assemble makes a page of the parts of all nodes.
func (r *Reporter) assemble(heard hearing[part], m matcher) Page {
	t := table{at: r.cfg.Now(), view: r.cfg.View.Load(), silent: nonNil(heard.silent), history: newHistory(&r.times)}
	var nodes []string
	for _, s := range heard.said {
		nodes = append(nodes, s.node)
	}
	slices.Sort(nodes)
	p := Page{Offset: m.Offset, Targets: []Placement{}, Silent: t.silent}
	p.NoLabel = heard.said[0].what.NoLabel
	var found []located
	for _, s := range heard.said {
		p.NoLabel = slices.DeleteFunc(slices.Clone(p.NoLabel), func(name string) bool { return !slices.Contains(s.what.NoLabel, name) })
		p.Total += s.what.Total
		p.Counts.Up += s.what.Counts.Up
		p.Counts.Down += s.what.Counts.Down
		p.Counts.Unknown += s.what.Counts.Unknown
		for _, one := range s.what.Rows {
			known := nodes
			if !one.Clustered {
				known = []string{s.node}
			} else if slices.ContainsFunc(s.what.Digests, func(d Digest) bool { return d.IsPartial && d.Component == one.Component }) {
				known = []string{s.node}
				if heir, ok := t.view.HeirOf(one.Spot(), t.at); ok && heir.Name != s.node {
					known = []string{min(s.node, heir.Name), max(s.node, heir.Name)}
				}
			}
			found = append(found, located{&row{Target: one.Target, owners: []string{s.node}, known: known, downSince: one.DownSince}, s.node})
		}
	}
	p.Matched = p.Counts.of(m.Health)
	slices.SortStableFunc(found, m.order())
	for _, l := range found[min(m.Offset, len(found)):min(m.Offset+m.Limit, len(found))] {
		p.Targets = append(p.Targets, t.placement(l.row))
	}
	return p
}

// agree reports whether nodes know the same targets, of components that share
// them out, see the same owners, and leave none without one.
func agree(heard []said[part]) bool {
	shared := func(p *part) []Digest {
		var list []Digest
		for _, d := range p.Digests {
			if d.Clustered && !d.IsPartial {
				list = append(list, Digest{Component: d.Component, Hash: d.Hash})
			}
		}
		slices.SortFunc(list, func(a, b Digest) int { return cmp.Compare(a.Component, b.Component) })
		return list
	}
	first, owned, known := shared(&heard[0].what), 0, 0
	for i := range heard {
		p := &heard[i].what
		owned += p.Shared
		if p.View != heard[0].what.View || !slices.Equal(shared(p), first) {
			return false
		}
	}
	for _, d := range heard[0].what.Digests {
		if d.Clustered && !d.IsPartial {
			known += d.Count
		}
	}
	return owned == known
}
