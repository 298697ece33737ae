package ui

import (
	"fmt"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/fleet/report"
)

const (
	maxEvents             = 50        // that the page lists
	preferredTimelineRows = 16        // of the timeline, if nothing happened to some nodes
	maxTimelineRows       = 40        // of the timeline, whatever happened
	timelineWindow        = time.Hour // of the past, by the timeline
)

// An eventView is one line of the list of what happened.
type eventView struct {
	report.Event
	Tone string // good, busy, bad or dim
}

// Anchor is the ID of the event's line, to which its mark in the timeline leads.
func (e eventView) Anchor() string {
	return fmt.Sprintf("event-%d-%s-%s", e.At.UnixMilli(), e.Kind, e.Node)
}

// MovedWords says how many targets changed hands.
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
func eventViews(now time.Time, events []report.Event) (latest []eventView, earlier int) {
	for _, e := range slices.Backward(events) {
		if len(latest) == maxEvents {
			return latest, len(events) - maxEvents
		}
		latest = append(latest, eventView{e, eventTone(e.Kind)})
	}
	return latest, 0
}

// eventTone returns how an event is to be taken.
func eventTone(kind string) string {
	switch kind {
	case "joined", "returned":
		return "good"
	case "died", "fenced", "aside", "isolated", "conflict", "refused":
		return "bad"
	case "joining", "leaving", "left", "skipped":
		return "busy"
	default:
		return "dim"
	}
}

// A timeline is the last hour as a strip: a lane for each node that something
// happened to or that serves, with a band where it served and a mark for each
// event.
type timeline struct {
	Lanes []timelineRow
	Ticks []string // below the lanes, from the left to the right
	Gone  int      // lanes that are left out
}

// A timelineRow is one node of a timeline. Places are thousandths of the width.
type timelineRow struct {
	Node  string
	Bands []servingPeriod
	Marks []eventMarker
}

// A servingPeriod is a time during which a node served.
type servingPeriod struct{ X, Width int }

// An eventMarker is one event.
type eventMarker struct {
	X     int
	Event eventView
}

// Left is where the part of the strip begins that a pointer can hit.
func (m eventMarker) Left() int { return m.X - 6 }

// newTimeline returns the hour before the report.
func newTimeline(f report.Fleet, events []report.Event) timeline {
	start := f.At.Add(-timelineWindow)
	// Nodes that are gone have a lane, too, while the hour knows of them.
	byNode := map[string][]report.Event{}
	for _, e := range events {
		if e.At.After(start) && !e.At.After(f.At) {
			byNode[e.Node] = append(byNode[e.Node], e)
		}
	}
	from := map[string]report.Node{}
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
		t.Lanes = append(t.Lanes, newTimelineRow(name, from[name], byNode[name], timeRange{historyStart(f, events), f.At}))
	}
	t.Gone = len(byNode) - len(t.Lanes)
	return t
}

// A timeRange is the part of the last hour that is remembered, up to now.
type timeRange struct{ from, now time.Time }

// historyStart returns since when the nodes that answered remember what happened,
// or when the timeline begins.
func historyStart(f report.Fleet, events []report.Event) time.Time {
	first := f.At
	for _, n := range f.Nodes {
		if n.Started.Before(first) {
			first = n.Started
		}
	}
	if len(events) > 0 && events[0].At.Before(first) {
		first = events[0].At
	}
	if start := f.At.Add(-timelineWindow); first.Before(start) {
		return start
	}
	return first
}

// timelineNodes returns the names of nodes, or, of too many, first those that
// something happened to.
func timelineNodes(byNode map[string][]report.Event) []string {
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

// newTimelineRow draws the events of one node, and its service between them. What it
// did before its first event follows from that event, or from what it says now.
func newTimelineRow(name string, n report.Node, events []report.Event, known timeRange) timelineRow {
	start := known.now.Add(-timelineWindow)
	toX := func(t time.Time) int {
		return min(max(toThousandths(float64(t.Sub(start)), float64(timelineWindow)), 0), 1000)
	}
	l := timelineRow{Node: name}
	on, off := -1, 0 // where the present band began, and the last one ended
	if servedBefore(n, events, known.from) {
		on = toX(known.from)
	}
	for _, e := range events {
		x := toX(e.At)
		l.Marks = append(l.Marks, eventMarker{x, eventView{e, eventTone(e.Kind)}})
		switch served, known := servesAfter(e.Kind); {
		case !known:
		case served && on < 0:
			on = x
		case !served && on >= 0:
			l.Bands = append(l.Bands, servingPeriod{on, x - on})
			on, off = -1, x
		}
	}
	if on < 0 && n.Stage == "serving" && !n.From.IsZero() {
		on = max(toX(n.From), off) // nobody has told of it, or not yet
	}
	if on >= 0 {
		l.Bands = append(l.Bands, servingPeriod{on, 1000 - on})
	}
	return l
}

// servesAfter reports whether a node serves after an event of that kind, and
// whether the kind says anything about that.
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
func servedBefore(n report.Node, events []report.Event, start time.Time) bool {
	for _, e := range events {
		if serves, known := servesAfter(e.Kind); known {
			return !serves
		}
	}
	return n.Stage == "serving" && !n.From.After(start)
}
