package ui

import (
	"fmt"
	"hash/crc32"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/fleet"
)

const (
	maxEvents             = 50 // in the event list
	preferredTimelineRows = 16 // nodes without events are added up to this number
	maxTimelineRows       = 40 // including nodes with events
	timelineWindow        = time.Hour
)

// An eventView is one row of the event list.
type eventView struct {
	fleet.Event
	Tone string // good, busy, bad or dim
}

// Anchor returns the element ID of the event's row, to which its timeline marker links.
func (e eventView) Anchor() string {
	id := fmt.Sprintf("event-%d-%s-%s", e.At.UnixMilli(), e.Kind, e.Node)
	if !hasMarker(e.Event) { // several may have the same time and node
		id += fmt.Sprintf("-%x", crc32.ChecksumIEEE([]byte(e.Problem+e.Text)))
	}
	return id
}

// hasMarker reports whether the timeline shows an event. It shows only the changes of nodes.
func hasMarker(e fleet.Event) bool {
	return e.Problem == "" && e.Kind != fleet.EventNote && e.Kind != fleet.EventUnobserved
}

// Words returns the text of the event, which for a problem is the same at its start and its end.
func (e eventView) Words() string {
	if e.Kind == fleet.EventResolved {
		return "resolved " + e.Text
	}
	return e.Text
}

// MovedWords describes how many targets changed owner.
func (e eventView) MovedWords() string {
	switch {
	case e.Moved < 0:
		return ""
	case e.Moved == 0:
		return "none moved"
	default:
		return plural(e.Moved, "target") + " moved"
	}
}

// eventViews returns the latest events, the newest first, and how many there
// are before them.
func eventViews(events []fleet.Event, limit int) (latest []eventView, earlier int) {
	for _, e := range slices.Backward(events) {
		if len(latest) == limit {
			return latest, len(events) - limit
		}
		latest = append(latest, eventView{e, eventTone(e.Kind)})
	}
	return latest, 0
}

// eventTone returns the tone for an event kind.
func eventTone(kind string) string {
	switch kind {
	case "joined", "returned", "resolved":
		return "good"
	case "died", "fenced", "aside", "isolated", "conflict", "refused", "problem":
		return "bad"
	case "joining", "leaving", "left", "skipped", "unobserved":
		return "busy"
	default:
		return "dim"
	}
}

// A timeline shows the last hour, with a row for each node that is present or has events. A row has
// a bar for each period in which the node served, and a marker for each event.
type timeline struct {
	Lanes []timelineRow
	Ticks []string // axis labels, from left to right
	Gone  int      // number of omitted rows
}

// A timelineRow is one node of a timeline. Positions are in thousandths of the width.
type timelineRow struct {
	Node  string
	Bands []servingPeriod
	Marks []eventMarker
}

type servingPeriod struct{ X, Width int }

type eventMarker struct {
	X     int
	Event eventView
}

// Left returns the left edge of the marker's clickable area.
func (m eventMarker) Left() int { return m.X - 6 }

// newTimeline returns the timeline of the hour before the report.
func newTimeline(f fleet.Status, events []fleet.Event) timeline {
	start := f.At.Add(-timelineWindow)

	// Nodes that have left keep a row while they have events in the window.
	byNode := map[string][]fleet.Event{}
	for _, e := range events {
		if hasMarker(e) && e.At.After(start) && !e.At.After(f.At) {
			byNode[e.Node] = append(byNode[e.Node], e)
		}
	}

	from := map[string]fleet.Node{}
	for _, n := range f.Nodes {
		if _, seen := byNode[n.Name]; !seen {
			byNode[n.Name] = nil
		}
		from[n.Name] = n
	}

	t := timeline{Ticks: []string{"60 min ago", "45", "30", "15", "now"}}
	for _, name := range timelineNodes(byNode) {
		if len(t.Lanes) == maxTimelineRows {
			break
		}
		known := timeRange{historyStart(f, events), f.At}
		t.Lanes = append(t.Lanes, newTimelineRow(name, from[name], byNode[name], known))
	}
	t.Gone = len(byNode) - len(t.Lanes)
	return t
}

// A timeRange is the part of the last hour for which history is available.
type timeRange struct{ from, now time.Time }

// historyStart returns the earliest time for which the responding nodes have history, but not
// before the start of the timeline.
func historyStart(f fleet.Status, events []fleet.Event) time.Time {
	first := f.At
	for _, n := range f.Nodes {
		if n.Started.Before(first) {
			first = n.Started
		}
	}
	if len(events) > 0 && events[0].At.Before(first) {
		first = events[0].At
	}

	// No bar may cross a time that no node has observed.
	for _, e := range events {
		if e.Kind == fleet.EventUnobserved && e.Node == "" {
			first = e.At
		}
	}

	if start := f.At.Add(-timelineWindow); first.Before(start) {
		return start
	}
	return first
}

// timelineNodes returns the sorted names of the nodes to draw. If there are too many, nodes with
// events come first.
func timelineNodes(byNode map[string][]fleet.Event) []string {
	var eventful, quiet []string
	for name, events := range byNode {
		if len(events) > 0 || len(byNode) <= preferredTimelineRows {
			eventful = append(eventful, name)
		} else {
			quiet = append(quiet, name)
		}
	}

	slices.Sort(eventful)
	slices.Sort(quiet)
	return append(eventful, quiet[:min(len(quiet), max(preferredTimelineRows-len(eventful), 0))]...)
}

// newTimelineRow lays out the events of one node and its serving periods. The state before its
// first event is inferred from that event, or from its current report.
func newTimelineRow(name string, n fleet.Node, events []fleet.Event, known timeRange) timelineRow {
	start := known.now.Add(-timelineWindow)
	toX := func(t time.Time) int {
		return min(max(toThousandths(float64(t.Sub(start)), float64(timelineWindow)), 0), 1000)
	}

	l := timelineRow{Node: name}
	on := -1 // start of the current period
	off := 0 // end of the previous one
	if servedBefore(n, events, known.from) {
		on = toX(known.from)
	}

	for _, e := range events {
		x := toX(e.At)
		l.Marks = append(l.Marks, eventMarker{x, eventView{e, eventTone(e.Kind)}})

		x = max(x, toX(known.from))
		switch served, known := servesAfter(e.Kind); {
		case !known:
		case served && on < 0:
			on = x
		case !served && on >= 0:
			l.Bands = append(l.Bands, servingPeriod{on, x - on})
			on = -1
			off = x
		}
	}

	if on < 0 && n.Stage == "serving" && !n.From.IsZero() {
		on = max(toX(n.From), off) // no event has reported this yet
	}
	if on >= 0 {
		l.Bands = append(l.Bands, servingPeriod{on, 1000 - on})
	}
	return l
}

// servesAfter reports whether a node serves after an event of this kind. known is false if the kind
// does not determine that.
func servesAfter(kind string) (serves, known bool) {
	switch kind {
	case "joined", "returned":
		return true, true
	case "left", "died", "fenced", "aside":
		return false, true
	default:
		return false, false
	}
}

// servedBefore reports whether a node served at start, before the events.
func servedBefore(n fleet.Node, events []fleet.Event, start time.Time) bool {
	for _, e := range events {
		if serves, known := servesAfter(e.Kind); known {
			return !serves
		}
	}
	return n.Stage == "serving" && !n.From.After(start)
}
