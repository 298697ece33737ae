package ui

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/divvy-collector/divvy/base/humanize"
	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// toneOrder lists the tones, most urgent first.
var toneOrder = [...]string{"bad", "busy", "good", "dim"}

// An endpointRow is an endpoint of a node, in a list.
type endpointRow struct {
	Node string
	status.Endpoint
	Tone        string // good, busy, bad or dim
	Description string // of its state
	IsLosing    bool   // items are lost now
	HasOnlyLost bool   // it has recently lost items, and its own state is not failing
	Lost        int64  // lost items, summed over all reasons
}

// ID returns an element ID that is independent of the row's position.
func (e endpointRow) ID() string { return "endpoint-" + hashID(e.Node, e.Component, e.Name) }

// IsFailing reports whether the endpoint loses data or is far behind.
func (e endpointRow) IsFailing() bool { return e.Tone == "bad" }

// Severity returns the effect of the endpoint's state on the data, or "" if it has none.
func (e endpointRow) Severity() fleet.Severity {
	switch {
	case e.IsFailing() && e.IsLosing:
		return fleet.SeverityLost
	case e.NeedsAttention():
		return fleet.SeverityDelayed
	}
	return ""
}

// NeedsAttention reports whether the endpoint is failing or delayed.
func (e endpointRow) NeedsAttention() bool { return e.IsFailing() || e.Tone == "busy" }

// HasFailingTenants reports whether some tenants fail while the others are delivered.
func (e endpointRow) HasFailingTenants() bool { return fleet.HasFailingTenants(e.Endpoint) }

// HasTenantProblem reports whether a tenant fails, lags or has had samples discarded.
func (e endpointRow) HasTenantProblem() bool {
	hasProblem := func(t status.Tenant) bool { return t.Err != "" || t.Backlog > 0 || t.Dropped > 0 }
	return e.TenantErr != "" || slices.ContainsFunc(e.Tenants, hasProblem)
}

// Waiting returns the undelivered items, including those in the side queue.
func (e endpointRow) Waiting() int64 { return e.Backlog + e.Apart }

// State returns the state in a word or two.
func (e endpointRow) State() string {
	if e.HasOnlyLost {
		return "recent loss"
	}
	if e.HasFailingTenants() {
		return "some tenants fail"
	}
	return map[string]string{"bad": "failing", "busy": "delayed", "dim": "idle", "good": "delivering"}[e.Tone]
}

// rank is lowest for the most urgent state. Losses come before delays.
func (e endpointRow) rank() int {
	switch {
	case e.HasOnlyLost:
		return -1
	case e.IsLosing && e.IsFailing():
		return -2
	}
	return slices.Index(toneOrder[:], e.Tone)
}

const (
	lagWarning  = 30 * time.Second // from this lag on, an endpoint is shown as behind
	lagCritical = time.Minute
)

// newEndpointRow returns the row of an endpoint.
func newEndpointRow(node string, e status.Endpoint, now time.Time) endpointRow {
	row := endpointRow{Node: node, Endpoint: e, IsLosing: e.Refused}
	row.Tone, row.Description = endpointState(e, now)
	if !row.HasFailingTenants() { // each tenant has its own backoff
		row.Description += fleet.DescribeBackoff(e, now)
	}

	for _, n := range e.Dropped {
		row.Lost += n
	}
	return row
}

// withLosses returns e as failing if it has lost items and a problem reports that its component
// loses data. The endpoint's own state does not show a receiver that rejects only some items.
func (e endpointRow) withLosses(problems []fleet.Problem) endpointRow {
	isReported := slices.ContainsFunc(problems, func(p fleet.Problem) bool {
		return p.IsLoss && p.Component == e.Component
	})
	if !isReported || e.Lost == 0 {
		return e
	}

	if !e.IsFailing() {
		e.Description = "has recently lost " + e.Units() + "; current state: " + e.Description
		e.HasOnlyLost = true
	}
	e.Tone = "bad"
	e.IsLosing = true
	return e
}

// endpointState describes the state of an endpoint, such as "delivering" or "behind by 3 min since
// 14:02:10 CET".
func endpointState(e status.Endpoint, now time.Time) (tone, text string) {
	behind := ""
	if e.Delay() > 0 {
		behind = "behind by " + humanize.Span(e.Delay())
	}
	if !e.FailingSince.IsZero() {
		behind += " since " + humanize.Clock(now, e.FailingSince)
	}

	switch b := fleet.ExplainLag("", e); {
	case b.State == fleet.BacklogRelayed:
		return "busy", "sending through " + b.Peer + "; its own requests fail" + formatError(": ", e)
	case e.Refused:
		return "bad", "Receiver rejects " + e.Units() + " since " + humanize.Clock(now, e.FailingSince) +
			"; they are lost: " + e.Err
	case e.TenantErr != "":
		return "bad", e.TenantErr
	case fleet.HasFailingTenants(e):
		return "busy", fleet.DescribeFailingTenants(e.FailingTenants)
	case b.State == fleet.BacklogWaiting:
		return "busy", "waits for " + b.Peer + ", whose older " + e.Units() + " must arrive first" +
			formatError("; last error: ", e)
	case b.State == fleet.BacklogRejected:
		return "busy", "delivering; some " + fleet.NameRejected(e) +
			" fail, and only those are " + behind + ", in a side queue"
	case e.Err != "" && e.Delay() >= lagWarning:
		return "bad", behind + ": " + e.Err
	case e.Err != "":
		return "busy", "trying again: " + e.Err
	case e.Apart > 0 && e.Delay() < lagWarning:
		return "busy", "delivering; some " + fleet.NameRejected(e) + " fail"
	case e.Apart > 0:
		return "bad", behind + ", with failing " + fleet.NameRejected(e) + " in a side queue"
	case e.Delay() >= lagCritical:
		return "bad", behind
	case e.Delay() >= lagWarning:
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
	Rate      float64       // recent items per second
	RateSpan  time.Duration // that Rate covers
	Plots     []plot        // the rate, and the plots that show trouble
	MorePlots []plot        // shown on request
}

// addHistory adds the last hour, if that is known, and the rate in the last window.
func (e *endpointView) addHistory(points []status.Point, window time.Duration) {
	if len(points) > 0 {
		e.Plots, e.MorePlots = endpointPlots(e.endpointRow, points)
		e.Rate, e.RateSpan = recentRate(points, window)
	}
}

// ShowsLastFailure reports whether items are lost or wait for a reason that the state does not name.
func (e endpointView) ShowsLastFailure() bool {
	isAffected := e.IsLosing || e.Apart > 0
	return isAffected && e.Err == "" && e.LastFailure != ""
}

// ApartGroups returns the noun for the groups of items that the side queue holds, in the plural.
func (e endpointView) ApartGroups() string {
	switch e.Units() {
	case "samples", "profiles":
		return "series"
	case status.Lines:
		return "streams"
	}
	return "requests"
}

// ApartWords explains the handling of the items in the side queue.
func (e endpointView) ApartWords() string {
	units := e.Units()
	wait := "wait"
	if e.Apart == 1 {
		units = strings.TrimSuffix(units, "s")
		wait = "waits"
	}

	text := fmt.Sprintf("%s %s of failing or throttled %s %s on disk for a retry.",
		humanize.Count(e.Apart), units, e.ApartGroups(), wait)
	if e.FailingSince.IsZero() && !e.Refused {
		text += " All other " + e.ApartGroups() + " are delivered meanwhile."
	}
	return text
}

// recentRate returns the items sent per second during the last window, and the time that it covers,
// which is shorter after a start.
func recentRate(points []status.Point, window time.Duration) (rate float64, span time.Duration) {
	points = points[max(0, len(points)-int(window/status.PointEvery)):]
	if len(points) == 0 {
		return 0, 0
	}

	sent := int64(0)
	for _, p := range points {
		sent += p.Sent
	}

	span = time.Duration(len(points)) * status.PointEvery
	return float64(sent) / span.Seconds(), span
}

// endpointPlots returns the plots for the last hour of an endpoint. The main ones are the rate, and
// the lag and the losses if they show trouble.
func endpointPlots(e endpointRow, points []status.Point) (main, more []plot) {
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
			ID:     e.ID() + "-" + name,
			Title:  title + " on " + e.Node,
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
	lossRate := func(p status.Point) float64 { return float64(p.Dropped) / every }

	units := strings.ToUpper(e.Units()[:1]) + e.Units()[1:]
	main = []plot{draw("sent", units+" delivered", "rate", "", sentRate)}
	more = []plot{
		draw("wire", "Bytes sent a second", "bytes", "", byteRate),
		draw("backlog", units+" waiting", "", "", func(p status.Point) float64 { return float64(p.Backlog) }),
		draw("bytes", "Bytes waiting", "bytes", "", func(p status.Point) float64 { return float64(p.Bytes) }),
	}

	lag := draw("lag", "Lag", "seconds", "", func(p status.Point) float64 { return p.Lag.Seconds() })
	if slices.ContainsFunc(points, func(p status.Point) bool { return p.Lag >= lagWarning }) {
		main = append(main, lag)
	} else {
		more = append(more, lag)
	}

	if slices.ContainsFunc(points, func(p status.Point) bool { return p.Dropped > 0 }) {
		main = append(main, draw("lost", units+" lost", "rate", "loss", lossRate))
	}
	if slices.ContainsFunc(points, func(p status.Point) bool { return p.Failed > 0 }) {
		more = append(more, draw("failed", "Failed requests", "rate", "bad", failureRate))
	}
	return main, more
}
