package ui

import (
	"cmp"
	"hash/fnv"
	"html/template"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/divvy-collector/divvy/fleet/report"
	"github.com/divvy-collector/divvy/telemetry/live"
	"github.com/divvy-collector/divvy/telemetry/status"
	"github.com/divvy-collector/divvy/web/ui/human"
)

// Page sizes of the list of log sources.
const (
	initialSourceRows = 12 // short, so that failing sources and endpoints fit on one screen
	sourceRows        = 50 // after the user filters, pages or expands the list
)

// logsPage shows the log sources and log endpoints of the fleet.
type logsPage struct {
	Link       pageURL
	Search     string
	Components []selectOption
	Nodes      []selectOption
	States     []selectOption
	Counts     []countLink // by state, after the other filters
	Idle       bool        // no component reads or sends logs
	Reads      bool        // there are sources to list
	Rows       []sourceRow
	Others     report.LogSum // matching sources that are not in Rows; Lag is not valid
	All        string        // URL of the expanded list; "" if it is already expanded
	Pager      pager
	Losses     []lossRow
	Silent     []report.Silent
	Unread     []report.Unread
	Endpoints  remoteWritePage
}

func (u *UI) logsModel(r *http.Request) (any, error) {
	if u.cfg.Fleet == nil {
		return nil, errNoFleet
	}

	l := newPageURL(r)
	f := u.cfg.Fleet.Fleet(r.Context())
	q := logQuery(l)
	found, err := u.cfg.Fleet.Logs(r.Context(), q)
	if err != nil {
		return nil, pageErrorf(http.StatusBadRequest, "Logs cannot be listed: %s.", err)
	}

	histories, err := u.cfg.Fleet.Histories(r.Context(), cmp.Or(q.Node, f.Asked))
	page := listLogs(l, f, found, histories)
	if err != nil {
		page.Endpoints.Fault = err.Error()
	}
	return page, nil
}

// logQuery converts the URL parameters to a query.
func logQuery(l pageURL) report.LogQuery {
	q := report.LogQuery{
		Text:      l.Get("q"),
		Component: l.Get("component"),
		Node:      l.Get("node"),
		State:     l.Get("state"),
		Offset:    l.Offset(),
		Limit:     sourceRows,
	}
	if q == (report.LogQuery{Limit: sourceRows}) && l.Get("all") == "" {
		q.Limit = initialSourceRows
	}
	return q
}

// listLogs builds the page from the query result and the last hour of one node's endpoints.
func listLogs(l pageURL, f report.Fleet, found report.LogPage, histories []report.History) logsPage {
	q := logQuery(l)
	showsAllReaders := len(found.Components) > 0 && q.Component == ""
	page := logsPage{
		Link:   l,
		Search: q.Text,
		Silent: found.Silent,
		Unread: found.Unread,
		Reads:  showsAllReaders || slices.Contains(found.Components, q.Component),
		Pager:  l.newPager(q.Limit, found.Sum.Sources, found.Total),
		Others: found.Sum,
		Losses: sumLosses(f, found.Losses, q),
	}

	components := slices.Clone(found.Components)
	nodes := []string{}
	sends := false
	for _, n := range f.Nodes {
		nodes = append(nodes, n.Name)
		for _, e := range n.Queues {
			if isLogEndpoint(e) {
				components = append(components, e.Component)
				sends = sends || e.Component == q.Component
			}
		}
	}
	page.Idle = len(components)+len(found.Silent) == 0
	page.Components = l.selectOptions("component", "any", withSelected(components, q.Component))
	page.Nodes = l.selectOptions("node", "any", withSelected(nodes, q.Node))

	page.States = []selectOption{{"", "any", q.State == ""}}
	for _, state := range status.SourceStates {
		page.States = append(page.States, selectOption{state, state, q.State == state})
		if n := found.Counts[state]; n > 0 || q.State == state {
			page.Counts = append(page.Counts, stateLink(l, n, state))
		}
	}

	for _, s := range found.Sources {
		page.Rows = append(page.Rows, sourceRow{s, s.Node == f.Asked})
		page.Others.Sources--
		page.Others.Lines -= s.Lines
		page.Others.Bytes -= s.Bytes
	}
	if q.Limit == initialSourceRows {
		page.All = l.With("all", "yes")
	}

	page.Endpoints = listEndpoints(l, f, histories, func(e status.Endpoint) bool {
		isSelected := !sends || e.Component == q.Component
		return isLogEndpoint(e) && isSelected
	})
	page.Endpoints.Path = "/logs"
	return page
}

// isLogEndpoint reports whether logs are sent to an endpoint.
func isLogEndpoint(e status.Endpoint) bool { return e.Unit == status.Lines }

// withSelected adds the selected value, if any, so that it remains an option when it no longer
// exists.
func withSelected(values []string, selected string) []string {
	if selected == "" {
		return values
	}
	return append(values, selected)
}

// stateLink returns the number of sources in a state, as a link that toggles this filter.
func stateLink(l pageURL, n int, state string) countLink {
	c := countLink{
		Text:    human.Count(int64(n)) + " " + state,
		Tone:    stateTone(state),
		URL:     l.With("state", state),
		Current: l.Get("state") == state,
	}
	if n == 0 {
		c.Tone = "dim"
	}
	if c.Current {
		c.URL = l.With("state", "")
	}
	return c
}

// A sourceRow is a source of logs in a list.
type sourceRow struct {
	report.LogSource
	Self bool // this node reads it
}

// ID returns an element ID that is independent of the row's position. It is a hash, because names
// may be long.
func (s sourceRow) ID() string {
	sum := fnv.New64a()
	for _, part := range []string{s.Node, s.Component, s.Name} {
		_, _ = sum.Write([]byte(part + "\x00")) // never fails
	}
	return "source-" + strconv.FormatUint(sum.Sum64(), 36)
}

// IsBad reports whether the source needs attention: it cannot be read, or its lag is too large to
// be a brief delay.
func (s sourceRow) IsBad() bool { return s.State == status.SourceFailing || s.Lag >= lagCritical }

// Waits reports whether the lag is worth showing. A short lag is normal, because lines arrive in
// batches.
func (s sourceRow) Waits() bool { return s.Lag >= time.Second }

// maxNameLength is how many characters of a name are shown.
const maxNameLength = 160

// ShortName returns the name, omitting the middle of a long one. The end of a path is its most
// informative part.
func (s sourceRow) ShortName() template.HTML {
	name := live.Visible(s.Name)
	text := []rune(name)
	if len(text) <= maxNameLength {
		return withTooltip(name, name)
	}
	return withTooltip(string(text[:maxNameLength/4])+" … "+string(text[len(text)-maxNameLength*3/4:]), name)
}

// A lossRow is the data that a component dropped for one reason, summed over nodes.
type lossRow struct {
	Component string
	Text      string // the reason
	Units     string // unit of Count
	Count     int64
	Nodes     []string
	Wanted    bool // the drop is configured
}

// sumLosses returns the losses between sources and receivers, unintended ones first.
func sumLosses(f report.Fleet, read []report.LogLoss, q report.LogQuery) []lossRow {
	var list []lossRow
	add := func(row lossRow) {
		for i := range list {
			if l := &list[i]; l.Component == row.Component && l.Text == row.Text {
				l.Count += row.Count
				l.Nodes = append(l.Nodes, row.Nodes...)
				return
			}
		}
		list = append(list, row)
	}

	for _, n := range f.Nodes {
		for _, e := range n.Queues {
			isOtherNode := q.Node != "" && q.Node != n.Name
			isOtherComponent := q.Component != "" && q.Component != e.Component
			if !isLogEndpoint(e) || isOtherNode || isOtherComponent {
				continue
			}

			for _, reason := range slices.Sorted(maps.Keys(e.Dropped)) {
				if e.Dropped[reason] > 0 {
					add(lossRow{
						Component: e.Component,
						Text:      e.DropReason(reason),
						Units:     e.Units(),
						Count:     e.Dropped[reason],
						Nodes:     []string{n.Name},
					})
				}
			}
		}
	}

	for _, l := range read {
		add(lossRow{l.Component, l.Text(), l.Units(), l.Count, l.Nodes, l.Wanted})
	}

	slices.SortStableFunc(list, func(a, b lossRow) int {
		if a.Wanted == b.Wanted {
			return 0
		}
		if b.Wanted {
			return -1
		}
		return 1
	})
	return list
}

// On names the nodes.
func (l lossRow) On() string { return joinNames(slices.Compact(slices.Sorted(slices.Values(l.Nodes)))) }
