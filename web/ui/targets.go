package ui

import (
	"cmp"
	"net/http"
	"strconv"
	"strings"

	"github.com/divvy-collector/divvy/fleet/report"
	"github.com/divvy-collector/divvy/fleet/report/selector"
	"github.com/divvy-collector/divvy/telemetry/status"
	"github.com/divvy-collector/divvy/web/ui/human"
)

// targetRows is how many targets are listed at once.
const targetRows = 50

// targetsPage is a part of the list of the fleet's targets.
type targetsPage struct {
	Link       pageURL
	Search     string
	Components []selectOption
	Owners     []selectOption
	Healths    []selectOption
	Filtered   bool // some targets may be left out
	Rows       []targetRow
	Counts     []countLink // by health, of those that the other filters leave
	NoLabel    string      // labels that the search asks for and no target has
	Pager      pager
	Silent     []report.Silent
	Fault      string           // why the search was not understood
	Unwell     []report.Problem // of components that find or scrape targets: some may be missing here
	Droppers   []string         // components whose rules may drop targets
	Dropped    droppedMatches
}

// A countLink is how many targets have a health, and where they are listed.
type countLink struct {
	Text, Tone, URL string
	Current         bool // the page shows just those
}

// targetsModel is the model of the list of targets.
func (u *UI) targetsModel(r *http.Request) (any, error) {
	if u.cfg.Fleet == nil {
		return nil, errNoFleet
	}
	l := newPageURL(r)
	l.defaultSort = "health"
	q := targetsQuery(l)
	found, err := u.cfg.Fleet.Targets(r.Context(), q)
	if text := strings.TrimSpace(l.Get("q")); err == nil && found.Matched == 0 && q.Matchers == text && !strings.HasPrefix(text, "{") {
		// It may be a part of a URL, such as module=http.
		q.Matchers, q.Text = l.Get("l"), text
		found, err = u.cfg.Fleet.Targets(r.Context(), q)
	}
	page := listTargets(l, u.cfg.Fleet.Fleet(r.Context()), found)
	page.Droppers = u.relabellerIDs()
	page.Dropped = u.searchDropped(r.Context(), page.Search)
	if err != nil {
		page.Fault = err.Error()
	}
	return page, nil
}

// errNoFleet is what pages about the fleet say where nobody answers for it.
var errNoFleet = pageErrorf(http.StatusNotFound, "This node has no reports about a fleet.")

// targetsQuery returns the query that a link asks for. What is searched for is
// a selector if it looks like one, and else a part of a URL or label.
func targetsQuery(l pageURL) report.Query {
	q := report.Query{
		Component: l.Get("component"),
		Owner:     l.Get("owner"),
		Health:    l.Get("health"),
		Sort:      cmp.Or(l.Get("sort"), l.defaultSort),
		Matchers:  l.Get("l"),
		Offset:    l.Offset(),
		Limit:     targetRows,
	}
	if text := strings.TrimSpace(l.Get("q")); selector.Like(text) {
		q.Matchers = text
	} else {
		q.Text = text
	}
	return q
}

// listTargets returns the page that l asks for, with what was found for it and
// with what f offers as filters.
func listTargets(l pageURL, f report.Fleet, found report.Page) targetsPage {
	page := targetsPage{
		Link:   l,
		Search: cmp.Or(l.Get("q"), l.Get("l")),
		Pager:  l.newPager(targetRows, found.Matched, found.Total),
		Silent: found.Silent,
	}
	// What was chosen stays on offer when it has gone.
	var components, owners []string
	for _, n := range f.Nodes {
		owners = append(owners, n.Name)
		for _, d := range n.Targets {
			components = append(components, d.Component)
		}
	}
	for name, list := range map[string]*[]string{"component": &components, "owner": &owners} {
		if selected := l.Get(name); selected != "" {
			*list = append(*list, selected)
			page.Filtered = true
		}
	}
	page.Filtered = page.Filtered || page.Search != "" || l.Get("health") != ""
	page.Components = l.selectOptions("component", "any", components)
	page.Owners = l.selectOptions("owner", "any", owners)
	page.Healths = l.selectOptions("health", "any", []string{status.Up, status.Down, status.Unknown})
	page.Counts = countLinks(l, found.Counts)
	if found.Total > 0 {
		page.NoLabel = strings.Join(found.NoLabel, ", or the label ")
	}
	for _, p := range f.Problems {
		if p.FindsTargets() && len(page.Unwell) < bannerProblems {
			page.Unwell = append(page.Unwell, p)
		}
	}
	for _, p := range found.Targets {
		page.Rows = append(page.Rows, targetRow{Placement: p, Self: p.Owner == f.Asked, Nodes: len(f.Nodes)})
	}
	return page
}

// countLinks returns how many targets are up, down and not scraped yet.
func countLinks(l pageURL, c report.Counts) []countLink {
	var list []countLink
	for _, one := range []struct {
		n                  int
		health, text, tone string
	}{{c.Down, status.Down, "down", "bad"}, {c.Up, status.Up, "up", "good"}, {c.Unknown, status.Unknown, "not scraped yet", "dim"}} {
		if one.n == 0 && one.health == status.Unknown && l.Get("health") != one.health {
			continue
		}
		cl := countLink{human.Count(int64(one.n)) + " " + one.text, one.tone, l.With("health", one.health), l.Get("health") == one.health}
		if one.n == 0 {
			cl.Tone = "dim"
		}
		if cl.Current {
			cl.URL = l.With("health", "")
		}
		list = append(list, cl)
	}
	return list
}

// A targetRow is a target in a list.
type targetRow struct {
	report.Placement
	Self  bool // this node scrapes it
	Nodes int  // that could know it
}

// ID is the row's own, whatever its place in the list.
func (t targetRow) ID() string { return "target-" + t.Component + "-" + t.KeyText() + "-" + t.Owner }

// KeyText is the key as links have it.
func (t targetRow) KeyText() string { return strconv.FormatUint(uint64(t.Key), 10) }

// Name is the label that tells targets of a job apart, or the URL.
func (t targetRow) Name() string { return cmp.Or(t.Labels.Get("instance"), t.URL) }

// State is the health in a word; a target that nobody scrapes has none.
func (t targetRow) State() string {
	if t.Owner == "" {
		return "unowned"
	}
	return cmp.Or(t.Health, status.Unknown)
}

// Shared names those who scrape the target, if they are several.
func (t targetRow) Shared() string {
	if len(t.Owners) < 2 {
		return ""
	}
	return joinNames(t.Owners)
}

// Scraped reports whether anything is known of a scrape.
func (t targetRow) Scraped() bool { return !t.At.IsZero() }

// KnownOn names the nodes that know the target, unless all do.
func (t targetRow) KnownOn() string {
	if len(t.Known) >= t.Nodes {
		return "all"
	}
	return cmp.Or(strings.Join(t.Known, ", "), "none")
}
