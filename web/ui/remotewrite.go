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

// remoteWritePage shows the endpoints of all nodes, and the last hour of one node's endpoints.
type remoteWritePage struct {
	Path      string // of the page
	Node      string // whose endpoints are shown
	Self      string
	Nodes     []selectOption
	Rows      []endpointRow // of the fleet, most urgent first
	More      int           // rows that are left out
	All       string        // URL of the page with all rows
	Backlogs  backlogList
	Endpoints []endpointView
	Fault     string // why the last hour cannot be shown
	Logs      bool   // log endpoints exist; the Logs page shows them
	Silent    []report.Silent
}

func (u *UI) remoteWriteModel(r *http.Request) (any, error) {
	if u.cfg.Fleet == nil {
		return nil, errNoFleet
	}

	l := newPageURL(r)
	f := u.cfg.Fleet.Fleet(r.Context())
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

// listEndpoints builds the list of the endpoints for which shows returns true, with the histories
// of the selected node.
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
			history := points[[2]string{row.Component, row.Name}]
			page.Endpoints = append(page.Endpoints, newEndpointView(row, history))
		}
	}

	if len(page.Rows) > limit {
		page.More = len(page.Rows) - limit
		page.All = l.With("all", "yes")
		page.Rows = page.Rows[:limit]
	}
	return page
}

// endpointRows is the number of endpoints listed by default.
const endpointRows = 12

// toneOrder lists the tones, most urgent first.
var toneOrder = [...]string{"bad", "busy", "dim", "good"}

// An endpointRow is an endpoint of a node, in a list.
type endpointRow struct {
	Node string
	status.Endpoint
	Tone        string // good, busy, bad or dim
	Description string // of its state
	Lost        int64  // dropped items, summed over all reasons
}

// ID returns an element ID that is independent of the row's position.
func (e endpointRow) ID() string { return "endpoint-" + e.Node + "-" + e.Component + "-" + e.Name }

const (
	lagWarning  = 30 * time.Second // from this lag on, an endpoint is shown as behind
	lagCritical = time.Minute
)

// newEndpointRow returns the row of an endpoint.
func newEndpointRow(node string, e status.Endpoint, now time.Time) endpointRow {
	row := endpointRow{Node: node, Endpoint: e}
	row.Tone, row.Description = endpointState(e, now)
	row.Description += report.DescribeBackoff(e, now)
	for _, n := range e.Dropped {
		row.Lost += n
	}
	return row
}

// endpointState describes the state of an endpoint, such as "delivering" or "behind by 3 min since
// 14:02:10 CET".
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
		return "bad", "Receiver rejects " + e.Units() + " since " + human.Clock(now, e.FailingSince) +
			"; they are discarded: " + e.Err
	case b.State == report.BacklogWaiting:
		return "busy", "waits for " + b.Peer + ", whose older " + e.Units() + " must arrive first" +
			formatError("; last error: ", e)
	case b.State == report.BacklogRejected:
		return "busy", "delivering; the receiver rejects some " + report.NameRejected(e) +
			", and only those are " + behind + ", in a side queue"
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
	Rate    float64 // recent samples per second
	Plots   []plot
	Reasons []dropCount // why samples were dropped
}

// A dropCount is the number of items dropped for one reason.
type dropCount struct {
	Text  string
	Count int64
}

// newEndpointView returns an endpoint with its last hour, if that is known.
func newEndpointView(row endpointRow, history []status.Point) endpointView {
	row.Node = "" // makes its ID differ from the one in the list
	v := endpointView{endpointRow: row}
	for _, reason := range slices.Sorted(maps.Keys(row.Dropped)) {
		if n := row.Dropped[reason]; n > 0 {
			v.Reasons = append(v.Reasons, dropCount{row.DropReason(reason), n})
		}
	}

	if len(history) > 0 {
		v.Plots = endpointPlots(v.ID(), v.Units(), history)
		v.Rate = recentRate(history)
	}
	return v
}

// ApartWords explains the handling of samples whose series the receiver rejects.
func (e endpointView) ApartWords() string {
	units := e.Units()
	wait := "wait"
	if e.Apart == 1 {
		units = strings.TrimSuffix(units, "s")
		wait = "waits"
	}

	return fmt.Sprintf("%s %s of rejected series %s; divvy retries them every minute, "+
		"and drops any that are rejected again. All other series are delivered meanwhile.",
		human.Count(e.Apart), units, wait)
}

// recentRateWindow covers at least two scrapes at usual intervals.
const recentRateWindow = 3 * time.Minute

// recentRate returns the samples sent per second during the last recentRateWindow.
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

// endpointPlots returns the plots for the last hour of an endpoint. units names its items, such as
// samples. The plot of dropped items is omitted if there were none.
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
			tone = "" // an all-zero series needs no warning colour
		}
		return plot{
			ID:     id + "-" + name,
			Title:  title,
			Unit:   unit,
			Times:  times,
			Curves: []plotSeries{{Name: strings.ToLower(title), Values: values, Tone: tone}},
		}
	}

	// Convert the counts per interval to rates per second.
	every := status.PointEvery.Seconds()
	sentRate := func(p status.Point) float64 { return float64(p.Sent) / every }
	byteRate := func(p status.Point) float64 { return float64(p.SentBytes) / every }
	failureRate := func(p status.Point) float64 { return float64(p.Failed) / every }
	dropRate := func(p status.Point) float64 { return float64(p.Dropped) / every }

	plots := []plot{
		draw("lag", "Lag", "seconds", "", func(p status.Point) float64 { return p.Lag.Seconds() }),
		draw("sent", strings.ToUpper(units[:1])+units[1:]+" sent", "rate", "", sentRate),
		draw("wire", "Bytes sent a second", "bytes", "", byteRate),
		draw("backlog", "Backlog", "", "", func(p status.Point) float64 { return float64(p.Backlog) }),
		draw("bytes", "Backlog in bytes", "bytes", "", func(p status.Point) float64 { return float64(p.Bytes) }),
		draw("failed", "Failed requests", "rate", "bad", failureRate),
	}
	if slices.ContainsFunc(points, func(p status.Point) bool { return p.Dropped > 0 }) {
		plots = append(plots, draw("dropped", "Dropped "+units, "rate", "bad", dropRate))
	}
	return plots
}
