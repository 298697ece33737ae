package ui

import (
	"hash/fnv"
	"html/template"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/divvy-collector/divvy/base/humanize"
	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/fleet/report"
	"github.com/divvy-collector/divvy/telemetry/live"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// Page sizes of the list of log sources.
const (
	initialSourceRows = 12 // short, so that failing sources and losses fit on one screen
	sourceRows        = 50 // after the user filters, pages or expands the list
)

// logsPage shows the log sources of the fleet.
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
	Lost       []lossRow // should have been delivered
	Dropped    []lossRow // by rules
	Silent     []fleet.Silent
	Unread     []report.Unread
}

func (u *UI) logsModel(r *http.Request) (any, error) {
	if u.cfg.Fleet == nil {
		return nil, errNoFleet
	}

	l := newPageURL(r)
	f := u.cfg.Fleet.Fleet(r.Context())
	q := logQuery(l)
	found, err := u.cfg.Fleet.Logs(r.Context(), q)
	if offset := clampOffset(q.Offset, q.Limit, found.Sum.Sources); err == nil && offset != q.Offset {
		q.Offset = offset
		found, err = u.cfg.Fleet.Logs(r.Context(), q)
	}
	if err != nil {
		return nil, pageErrorf(http.StatusBadRequest, "Logs cannot be listed: %s.", err)
	}
	return listLogs(l, f, found), nil
}

// logQuery converts the URL parameters to a query.
func logQuery(l pageURL) fleet.LogQuery {
	q := fleet.LogQuery{
		Text:      l.Get("q"),
		Component: l.Get("component"),
		Node:      l.Get("node"),
		State:     l.Get("state"),
		Offset:    l.Offset(),
		Limit:     sourceRows,
	}
	if q == (fleet.LogQuery{Limit: sourceRows}) && l.Get("all") == "" {
		q.Limit = initialSourceRows
	}
	return q
}

// listLogs builds the page from the query result.
func listLogs(l pageURL, f fleet.Status, found report.LogPage) logsPage {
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
	}
	page.Lost, page.Dropped = sumLosses(found.Losses)

	nodes := []string{}
	sends := false
	for _, n := range f.Nodes {
		nodes = append(nodes, n.Name)
		sends = sends || slices.ContainsFunc(n.Queues, isLogEndpoint)
	}
	page.Idle = !sends && len(found.Components)+len(found.Silent) == 0
	page.Components = l.selectOptions("component", "any", withSelected(slices.Clone(found.Components), q.Component))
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
		Text:    humanize.Count(int64(n)) + " " + state,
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

// ID returns an element ID that is independent of the row's position.
func (s sourceRow) ID() string { return "source-" + hashID(s.Node, s.Component, s.Name) }

// hashID returns a part of an element ID for names that may be long or contain any character.
func hashID(names ...string) string {
	sum := fnv.New64a()
	for _, part := range names {
		_, _ = sum.Write([]byte(part + "\x00")) // never fails
	}
	return strconv.FormatUint(sum.Sum64(), 36)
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

// A lossRow is the data that a component lost or dropped for one reason, summed over nodes.
type lossRow struct {
	Component string
	Text      string // the reason
	Units     string // unit of Count
	Count     int64
	Nodes     []string
}

// sumLosses returns the data that did not reach a writer: by accident, and on purpose.
func sumLosses(losses []report.LogLoss) (lost, dropped []lossRow) {
	for _, l := range losses {
		row := lossRow{l.Component, l.Text(), l.Units(), l.Count, slices.Clone(l.Nodes)}
		if l.Wanted {
			dropped = addLoss(dropped, row)
		} else {
			lost = addLoss(lost, row)
		}
	}
	return lost, dropped
}

// addLoss adds row to the row with the same component and reason, or else appends it.
func addLoss(list []lossRow, row lossRow) []lossRow {
	i := slices.IndexFunc(list, func(l lossRow) bool { return l.Component == row.Component && l.Text == row.Text })
	if i < 0 {
		return append(list, row)
	}

	list[i].Count += row.Count
	list[i].Nodes = append(list[i].Nodes, row.Nodes...)
	return list
}

// On names the nodes.
func (l lossRow) On() string { return joinNames(slices.Compact(slices.Sorted(slices.Values(l.Nodes)))) }
