package ui

import (
	"cmp"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/divvy-collector/divvy/fleet/report"
	"github.com/divvy-collector/divvy/telemetry/status"
	"github.com/divvy-collector/divvy/web/ui/human"
)

// remoteWritePage is the endpoints of all nodes, and the last hour of those of
// one node.
type remoteWritePage struct {
	Path      string // of the page
	Node      string // whose endpoints are shown
	Self      string
	Nodes     []selectOption
	Rows      []endpointRow // of the fleet, what is wrong first
	More      int           // rows that are left out
	All       string        // URL of the page with all rows
	Backlogs  backlogList
	Endpoints []endpointView
	Fault     string // why the last hour cannot be shown
	Logs      bool   // there are endpoints that get logs, which have a page of their own
	Silent    []report.Silent
}

// remoteWriteModel is the model of the page about endpoints.
func (u *UI) remoteWriteModel(r *http.Request) (any, error) {
	if u.cfg.Fleet == nil {
		return nil, errNoFleet
	}
	l, f := newPageURL(r), u.cfg.Fleet.Fleet(r.Context())
	histories, err := u.cfg.Fleet.Histories(r.Context(), cmp.Or(l.Get("node"), f.Asked))
	page := listEndpoints(l, f, histories, func(e status.Endpoint) bool { return e.Unit != status.Lines })
	page.Path = "/remote-write"
	page.Logs = slices.ContainsFunc(f.Nodes, func(n report.Node) bool {
		return slices.ContainsFunc(n.Queues, func(e status.Endpoint) bool { return e.Unit == status.Lines })
	})
	if err != nil {
		page.Fault = err.Error()
	}
	return page, nil
}

// listEndpoints returns the endpoints that a page shows, as l asks for, with the past of
// the node's.
func listEndpoints(l pageURL, f report.Fleet, histories []report.History, shows func(status.Endpoint) bool) remoteWritePage {
	page := remoteWritePage{Node: cmp.Or(l.Get("node"), f.Asked), Self: f.Asked, Silent: f.Silent}
	page.Backlogs = newBacklogList(l, filterBacklogs(f.Backlogs, shows))
	points := make(map[[2]string][]status.Point, len(histories)) // by component and endpoint
	for _, h := range histories {
		points[[2]string{h.Component, h.Endpoint}] = h.Points
	}
	for _, n := range f.Nodes {
		text := n.Name
		if n.Name == f.Asked {
			text += " (this node)"
		}
		page.Nodes = append(page.Nodes, selectOption{n.Name, text, n.Name == page.Node})
		for _, e := range n.Queues {
			if shows(e) {
				page.Rows = append(page.Rows, newEndpointRow(n.Name, e, f.At))
			}
		}
	}
	slices.SortStableFunc(page.Rows, func(a, b endpointRow) int {
		return cmp.Compare(slices.Index(toneOrder[:], a.Tone), slices.Index(toneOrder[:], b.Tone))
	})
	limit := endpointRows
	if l.Get("all") != "" {
		limit = len(page.Rows)
	}
	for _, row := range page.Rows {
		if row.Node == page.Node && len(page.Endpoints) < limit {
			page.Endpoints = append(page.Endpoints, newEndpointView(row, points[[2]string{row.Component, row.Name}]))
		}
	}
	if len(page.Rows) > limit {
		page.More, page.All = len(page.Rows)-limit, l.With("all", "yes")
		page.Rows = page.Rows[:limit]
	}
	return page
}

// endpointRows is how many endpoints are listed if all are not asked for.
const endpointRows = 12

// toneOrder are those of states, with what needs attention first.
var toneOrder = [...]string{"bad", "busy", "dim", "good"}

// An endpointRow is an endpoint of a node, in a list.
type endpointRow struct {
	Node string
	status.Endpoint
	Tone  string // good, busy, bad or dim
	Words string // how it is doing
	Lost  int64  // samples, for whatever reason
}

// ID is the row's own, whatever its place in the list.
func (e endpointRow) ID() string { return "endpoint-" + e.Node + "-" + e.Component + "-" + e.Name }

const (
	lagWarning  = 30 * time.Second // an endpoint so far behind is on its way to being late
	lagCritical = time.Minute
)

// newEndpointRow returns the row of an endpoint.
func newEndpointRow(node string, e status.Endpoint, now time.Time) endpointRow {
	row := endpointRow{Node: node, Endpoint: e}
	row.Tone, row.Words = endpointState(e, now)
	row.Words += report.DescribeBackoff(e, now)
	for _, n := range e.Dropped {
		row.Lost += n
	}
	return row
}

// endpointState says how an endpoint is doing: delivering, behind by 3 min since
// 14:02:10 CET, rejected.
func endpointState(e status.Endpoint, now time.Time) (tone, text string) {
	behind := ""
	if e.Lag > 0 {
		behind = "behind by " + human.Span(e.Lag)
	}
	if !e.FailingSince.IsZero() {
		behind += " since " + human.Clock(now, e.FailingSince)
	}
	switch b := report.ExplainLag("", e); {
	case b.State == report.BacklogRelayed:
		return "busy", "delivering through " + b.Peer + "; cannot reach the receiver directly" + formatError(": ", e)
	case e.Refused:
		return "bad", "Receiver rejects " + e.Units() + " since " + human.Clock(now, e.FailingSince) + "; they are discarded: " + e.Err
	case b.State == report.BacklogWaiting:
		return "busy", "waits for " + b.Peer + ", whose older " + e.Units() + " must arrive first" + formatError("; last error: ", e)
	case b.State == report.BacklogRejected:
		return "busy", "delivering; the receiver rejects some " + report.NameRejected(e) + ", and only those are " + behind + ", in a side queue"
	case e.Err != "" && e.Lag >= lagWarning:
		return "bad", behind + ": " + e.Err
	case e.Err != "":
		return "busy", "trying again: " + e.Err
	case e.Apart > 0 && e.Lag < lagWarning:
		return "busy", "delivering; the receiver rejects some " + report.NameRejected(e)
	case e.Apart > 0:
		return "bad", behind + ", with rejected " + report.NameRejected(e) + " in a side queue"
	case e.Lag >= lagCritical:
		return "bad", behind
	case e.Lag >= lagWarning:
		return "busy", behind
	case e.Sent == 0 && e.Backlog == 0:
		return "dim", "nothing to send yet"
	default:
		return "good", "delivering"
	}
}

// formatError returns the error of an endpoint after a prefix, or "" if it has none.
func formatError(prefix string, e status.Endpoint) string {
	if e.Err == "" {
		return ""
	}
	return prefix + e.Err
}

// An endpointView is an endpoint with its last hour.
type endpointView struct {
	endpointRow
	Rate    float64 // samples a second, lately
	Plots   []plot
	Reasons []dropCount // why samples were dropped
}

// A dropCount is why samples were dropped, and how many.
type dropCount struct {
	Text  string
	Count int64
}

// newEndpointView returns an endpoint with its last hour, if that is known.
func newEndpointView(row endpointRow, history []status.Point) endpointView {
	row.Node = "" // its ID is another one than in the list
	v := endpointView{endpointRow: row}
	for _, reason := range slices.Sorted(maps.Keys(row.Dropped)) {
		if n := row.Dropped[reason]; n > 0 {
			v.Reasons = append(v.Reasons, dropCount{row.DropReason(reason), n})
		}
	}
	if len(history) > 0 {
		v.Plots, v.Rate = endpointPlots(v.ID(), v.Units(), history), recentRate(history)
	}
	return v
}

// ApartWords says what becomes of samples whose series the receiver rejects.
func (e endpointView) ApartWords() string {
	units, wait := e.Units(), "wait"
	if e.Apart == 1 {
		units, wait = strings.TrimSuffix(units, "s"), "waits"
	}
	return fmt.Sprintf("%s %s of rejected series %s; divvy offers them to the receiver again every minute, and discards what it rejects again. All other series are delivered meanwhile.",
		human.Count(e.Apart), units, wait)
}

// recentRateWindow holds at least two scrapes, if they are not rarer than usual.
const recentRateWindow = 3 * time.Minute

// recentRate returns how many samples a second were sent in the last minutes.
func recentRate(points []status.Point) float64 {
	points = points[max(0, len(points)-int(recentRateWindow/status.PointEvery)):]
	if len(points) == 0 {
		return 0
	}
	sent := int64(0)
	for _, p := range points {
		sent += p.Sent
	}
	return float64(sent) / (float64(len(points)) * status.PointEvery.Seconds())
}

// endpointPlots returns the last hour of an endpoint that gets units, such as samples.
// What never happened has no plot, but for the first three.
func endpointPlots(id, units string, points []status.Point) []plot {
	var times []time.Time
	for _, p := range points {
		times = append(times, p.At)
	}
	draw := func(name, title, unit, tone string, value func(status.Point) float64) plot {
		values := make([]float64, len(points))
		for i, p := range points {
			values[i] = value(p)
		}
		if !slices.ContainsFunc(values, func(v float64) bool { return v > 0 }) {
			tone = "" // what did not happen is not alarming
		}
		return plot{
			ID: id + "-" + name, Title: title, Unit: unit, Times: times,
			Curves: []plotSeries{{Name: strings.ToLower(title), Values: values, Tone: tone}},
		}
	}
	// Counts are of the time between two points; people think in seconds.
	every := status.PointEvery.Seconds()
	plots := []plot{
		draw("lag", "Lag", "seconds", "", func(p status.Point) float64 { return p.Lag.Seconds() }),
		draw("sent", strings.ToUpper(units[:1])+units[1:]+" sent", "rate", "", func(p status.Point) float64 { return float64(p.Sent) / every }),
		draw("wire", "Bytes sent a second", "bytes", "", func(p status.Point) float64 { return float64(p.SentBytes) / every }),
		draw("backlog", "Backlog", "", "", func(p status.Point) float64 { return float64(p.Backlog) }),
		draw("bytes", "Backlog in bytes", "bytes", "", func(p status.Point) float64 { return float64(p.Bytes) }),
		draw("failed", "Failed requests", "rate", "bad", func(p status.Point) float64 { return float64(p.Failed) / every }),
	}
	dropped := draw("dropped", "Dropped "+units, "rate", "bad", func(p status.Point) float64 { return float64(p.Dropped) / every })
	if slices.ContainsFunc(points, func(p status.Point) bool { return p.Dropped > 0 }) {
		plots = append(plots, dropped)
	}
	return plots
}
