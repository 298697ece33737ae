package fleetcmd

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os/signal"
	"slices"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/divvy-collector/divvy/base/humanize"
	"github.com/divvy-collector/divvy/fleet"
)

// pollInterval is the time between requests with --follow.
const pollInterval = 2 * time.Second

// An eventsCommand holds the options of divvy fleet events.
type eventsCommand struct {
	*session
	since    time.Duration // maximum age; 0: all retained events
	follow   bool
	interval time.Duration // between requests with --follow
}

// newEvents returns divvy fleet events.
func newEvents(s *session) *cobra.Command {
	e := &eventsCommand{session: s, interval: pollInterval}
	cmd := &cobra.Command{
		Use:   "events",
		Short: "List changes of nodes and configurations, and the start and end of problems",
		Long: "List the cluster events that all nodes recorded, oldest first: nodes that joined, left, died\n" +
			"or came back, configurations that were loaded or rejected, and problems that started or were resolved.\n" +
			"A row of the kind unobserved shows where the history begins, or has a gap.\n" +
			"MOVED is how many targets changed owner. Times are in UTC.",
		Example: "  divvy fleet events --since 1h\n  divvy fleet events --follow",
		Args:    requireArgs(0, "no arguments"),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if e.since < 0 {
				return exitFailed(fmt.Errorf("--since %s is negative", e.since))
			}
			return e.run(cmd.Context())
		},
	}

	cmd.Flags().DurationVar(&e.since, "since", e.since, "list only events newer than this `duration`; 0 lists all")
	cmd.Flags().BoolVarP(&e.follow, "follow", "f", e.follow, "keep listing new events until interrupted")
	return cmd
}

// run lists events once, or until ctx is done or a signal comes.
func (e *eventsCommand) run(ctx context.Context) error {
	var got eventList
	resp, err := e.client.getJSON(ctx, apiRequest{path: "events"}, &got)
	if err != nil {
		return err
	}
	if e.json && !e.follow && e.since == 0 {
		return e.writeRawBody(resp)
	}

	selected := got.filterRecent(resp.at, e.since)
	switch {
	case e.json && e.follow:
		writeJSONLines(e.Out, selected)
	case e.json:
		return exitFailed(json.NewEncoder(e.Out).Encode(selected.rawMessages()))
	default:
		e.showTable(resp.at, got)
	}
	if !e.follow {
		return nil
	}

	ctx, stop := signal.NotifyContext(ctx, syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	e.poll(ctx, got)
	return nil
}

func (e *eventsCommand) showTable(now time.Time, all eventList) {
	selected := all.filterRecent(now, e.since)
	p := e.newPrinter()
	switch {
	case len(selected) == 0 && all.hasKnownStart(): // a gap would be among the selected events
		p.printLine("nothing has happened in the last %s", formatDuration(e.since))
		return
	case len(selected) == 0:
		p.printLine("no events are known, and the node does not say since when it has observed them")
		return
	}

	t := table{columns: eventColumns()}
	for _, n := range selected {
		t.addRow(eventRow(now, n.Event)...)
	}
	t.write(p)
}

// eventColumns returns the columns for eventRow.
func eventColumns() []column {
	return []column{
		{title: "TIME"},
		{title: "AGO"},
		{title: "NODE", minWidth: 8},
		{title: "EVENT"},
		{title: "MOVED", right: true},
		{title: "", minWidth: 20},
	}
}

// eventRow returns the row of an event.
func eventRow(now time.Time, e fleet.Event) []cell {
	row := newRow(humanize.Clock(now, e.At), formatAgo(now, e.At), e.Node, e.Kind, formatMoved(e.Moved), e.Text)
	switch e.Kind {
	case "died", "conflict", "refused", "fenced", "problem":
		row[3].style = bad
	}
	return row
}

// formatMoved formats the number of targets that changed owner, or returns "" if it is unknown.
func formatMoved(n int) string {
	if n < 0 {
		return ""
	}
	return formatNumber(n)
}

// poll prints each new event once. It retries after a failed request, because the events around an
// outage of the node are of interest.
func (e *eventsCommand) poll(ctx context.Context, seen eventList) {
	known := map[eventKey]bool{}
	for _, s := range seen {
		known[s.key()] = true
	}

	failing := false
	ticker := time.NewTicker(e.interval)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}

		var got eventList
		resp, err := e.client.getJSON(ctx, apiRequest{path: "events"}, &got)
		if ctx.Err() != nil {
			return
		}

		if err != nil && !failing {
			fmt.Fprintln(e.Err, err)
		}
		failing = err != nil
		if failing {
			continue
		}

		e.showRows(resp.at, got.filterNew(known))
	}
}

// showRows prints events with fixed column widths, because later rows are not known yet.
func (e *eventsCommand) showRows(now time.Time, selected eventList) {
	if e.json {
		writeJSONLines(e.Out, selected)
		return
	}

	p := e.newPrinter()
	for _, n := range selected {
		row := eventRow(now, n.Event)
		kind := p.applyStyle(row[3].style, sanitiseLine(fmt.Sprintf("%-10s", row[3].text)))
		p.printRaw(fmt.Sprintf("%s  %-12s  %s  %6s  %s",
			row[0].text, sanitiseLine(row[2].text), kind, row[4].text, sanitiseLine(row[5].text)))
	}
}

// An eventList holds events, oldest first.
type eventList []rawEvent

// A rawEvent is an event with its original JSON.
type rawEvent struct {
	fleet.Event
	raw json.RawMessage
}

// UnmarshalJSON decodes the event and keeps a copy of text.
func (e *rawEvent) UnmarshalJSON(text []byte) error {
	e.raw = append(e.raw[:0], text...)
	return json.Unmarshal(text, &e.Event)
}

// An eventKey identifies an event, regardless of the node that reported it.
type eventKey struct {
	at               int64 // Unix ns
	node, kind, text string
}

func (e rawEvent) key() eventKey {
	// Each response has a new time for a silent node, and for the beginning of a full history.
	if e.Kind == fleet.EventUnobserved && e.Problem == "" {
		return eventKey{node: e.Node, kind: e.Kind, text: e.Text}
	}
	return eventKey{e.At.UnixNano(), e.Node, e.Kind, e.Text}
}

// hasKnownStart reports whether the list shows its gaps, which that of a node up to 0.6.0 does not.
func (l eventList) hasKnownStart() bool {
	return slices.ContainsFunc(l, func(e rawEvent) bool { return e.Kind == fleet.EventUnobserved })
}

// filterRecent returns the events of the last window, or all events if window is 0.
func (l eventList) filterRecent(now time.Time, window time.Duration) eventList {
	selected := eventList{}
	for _, t := range l {
		if window == 0 || t.At.After(now.Add(-window)) {
			selected = append(selected, t)
		}
	}
	return selected
}

// filterNew returns the events that are not in known, and adds them to it.
func (l eventList) filterNew(known map[eventKey]bool) eventList {
	var selected eventList
	for _, t := range l {
		if !known[t.key()] {
			known[t.key()] = true
			selected = append(selected, t)
		}
	}
	return selected
}

// rawMessages returns the original JSON of the events.
func (l eventList) rawMessages() []json.RawMessage {
	list := make([]json.RawMessage, len(l))
	for i, t := range l {
		list[i] = t.raw
	}
	return list
}

// writeJSONLines writes the original JSON of each event on its own line.
func writeJSONLines(w io.Writer, selected eventList) {
	for _, t := range selected {
		fmt.Fprintf(w, "%s\n", t.raw)
	}
}
