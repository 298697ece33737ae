package ui

import (
	"cmp"
	"net/http"
	"strconv"
	"strings"

	"github.com/divvy-collector/divvy/base/humanize"
	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/fleet/targets"
	"github.com/divvy-collector/divvy/telemetry/selector"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// targetRows is the page size of the target list.
const targetRows = 50

// targetsPage is one page of the fleet's target list.
type targetsPage struct {
	Link       pageURL
	Search     string
	Components []selectOption
	Owners     []selectOption
	Healths    []selectOption
	Orders     []selectOption
	Filtered   bool        // a filter is active
	Groups     []jobGroup  // the rows of the page
	OtherJobs  []jobGroup  // the first jobs without a row on the page
	MoreJobs   int         // that are in neither list
	Counts     []countLink // by health, after the other filters
	NoLabel    string      // labels in the search that no target has
	Pager      pager
	Silent     []fleet.Silent
	Fault      string          // why the search is invalid
	Unwell     []fleet.Problem // discovery and scrape problems, due to which targets may be missing
	Droppers   []string        // components whose rules may drop targets
	Dropped    droppedMatches
}

// A countLink is the number of rows in a state, with a link that toggles this filter.
type countLink struct {
	Text, Tone, URL string
	Current         bool // the filter is active
}

func (u *UI) targetsModel(r *http.Request) (any, error) {
	if u.cfg.Fleet == nil {
		return nil, errNoFleet
	}

	l := newPageURL(r)
	l.defaultSort = "health"
	q := targetsQuery(l)

	found, err := u.cfg.Fleet.Targets(r.Context(), q)
	text := strings.TrimSpace(l.Get("q"))
	isBareSelector := q.Matchers == text && !strings.HasPrefix(text, "{")
	if err == nil && found.Matched == 0 && isBareSelector {
		// It may be a part of a URL, such as module=http.
		q.Matchers = l.Get("l")
		q.Text = text
		found, err = u.cfg.Fleet.Targets(r.Context(), q)
	}
	if offset := clampOffset(q.Offset, q.Limit, found.Matched); err == nil && offset != q.Offset {
		q.Offset = offset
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

// errNoFleet is returned by the fleet pages if Config.Fleet is nil.
var errNoFleet = pageErrorf(http.StatusNotFound, "This node has no fleet reports.")

// targetsQuery converts the URL parameters to a query. The search text is used as a selector if it
// looks like one, and otherwise as a substring of URLs and labels.
func targetsQuery(l pageURL) fleet.TargetQuery {
	q := fleet.TargetQuery{
		Component: l.Get("component"),
		Owner:     l.Get("owner"),
		Health:    l.Get("health"),
		Sort:      cmp.Or(l.Get("sort"), l.defaultSort),
		Matchers:  l.Get("l"),
		Offset:    l.Offset(),
		Limit:     targetRows,
		ByJob:     true,
	}
	if text := strings.TrimSpace(l.Get("q")); selector.Like(text) {
		q.Matchers = text
	} else {
		q.Text = text
	}
	return q
}

// listTargets builds the page from the query result. The filter options come from f.
func listTargets(l pageURL, f fleet.Status, found targets.Page) targetsPage {
	page := targetsPage{
		Link:   l,
		Search: cmp.Or(l.Get("q"), l.Get("l")),
		Pager:  l.newPager(targetRows, found.Matched, found.Total),
		Silent: found.Silent,
	}

	// A selected value remains an option when it no longer exists.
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
	page.Orders = l.sortOptions("health and job",
		"url", "address", "owner", "node", "-duration", "longest scrape", "-samples", "most samples")

	page.Counts = countLinks(l, found.Counts)
	if found.Total > 0 {
		page.NoLabel = strings.Join(found.NoLabel, ", or the label ")
	}

	for _, p := range f.Problems {
		if p.FindsTargets() && len(page.Unwell) < bannerProblems {
			page.Unwell = append(page.Unwell, p)
		}
	}

	page.groupByJob(f, found)
	return page
}

// countLinks returns how many targets are up, down and not scraped yet.
func countLinks(l pageURL, c fleet.Counts) []countLink {
	states := []struct {
		n                  int
		health, text, tone string
	}{
		{c.Down, status.Down, "down", "bad"},
		{c.Up, status.Up, "up", "good"},
		{c.Unknown, status.Unknown, "not scraped yet", "dim"},
	}

	var list []countLink
	for _, one := range states {
		if one.n == 0 && one.health == status.Unknown && l.Get("health") != one.health {
			continue
		}

		cl := countLink{
			Text:    humanize.Count(int64(one.n)) + " " + one.text,
			Tone:    one.tone,
			URL:     l.With("health", one.health),
			Current: l.Get("health") == one.health,
		}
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
	targets.Placement
	Self  bool // this node scrapes it
	Nodes int  // number of responding nodes

	ShowsJob bool // no heading names its job
}

// ID returns an element ID that is independent of the row's position.
func (t targetRow) ID() string { return "target-" + t.Component + "-" + t.KeyText() + "-" + t.Owner }

// KeyText formats the key for URLs.
func (t targetRow) KeyText() string { return strconv.FormatUint(uint64(t.Key), 10) }

// Copy returns the node that identifies a target which is not clustered, since each node has its own
// copy. It returns "" for a clustered target, whose link must survive a move.
func (t targetRow) Copy() string {
	if t.Clustered {
		return ""
	}
	return t.Owner
}

// Name returns the instance label, or else the URL.
func (t targetRow) Name() string { return cmp.Or(t.Labels.Get("instance"), t.URL) }

// State returns the target's health, or "unowned" if no node scrapes it.
func (t targetRow) State() string {
	if t.Owner == "" {
		return "unowned"
	}
	return cmp.Or(t.Health, status.Unknown)
}

// Shared lists the nodes that scrape the target, if there are several.
func (t targetRow) Shared() string {
	if len(t.Owners) < 2 {
		return ""
	}
	return joinNames(t.Owners)
}

// Scraped reports whether a scrape result is available.
func (t targetRow) Scraped() bool { return !t.At.IsZero() }

// KnownOn lists the nodes that have discovered the target, or returns "all" or "none".
func (t targetRow) KnownOn() string {
	if len(t.Known) >= t.Nodes {
		return "all"
	}
	return cmp.Or(strings.Join(t.Known, ", "), "none")
}
