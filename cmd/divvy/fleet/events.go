package fleet

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os/signal"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/divvy-collector/divvy/fleet/report"
	"github.com/divvy-collector/divvy/web/ui/human"
)

// pollInterval is how often events are asked for while they are followed.
const pollInterval = 2 * time.Second

// An eventsCommand command reads what happened.
type eventsCommand struct {
	*session
	since    time.Duration // how far back; 0: as far as nodes remember
	follow   bool
	interval time.Duration // between two questions while following
}

// newEvents returns divvy fleet events.
func newEvents(s *session) *cobra.Command {
	e := &eventsCommand{session: s, interval: pollInterval}
	cmd := &cobra.Command{
		Use:   "events",
		Short: "List nodes that joined, left or died, and targets that moved",
		Long: "List what happened in the cluster, as all nodes saw it, the latest last: nodes that joined, left, died\n" +
			"or came back, and configurations that were loaded or refused. MOVED is how many targets changed hands.\n" +
			"Times are in UTC.",
		Example: "  divvy fleet events --since 1h\n  divvy fleet events --follow",
		Args:    requireArgs(0, "no arguments"),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if e.since < 0 {
				return exitFailed(fmt.Errorf("--since %s is negative", e.since))
			}
			return e.run(cmd.Context())
		},
	}
	cmd.Flags().DurationVar(&e.since, "since", e.since, "list what happened in this last `time`; 0: all that nodes remember")
	cmd.Flags().BoolVarP(&e.follow, "follow", "f", e.follow, "go on listing what happens, until interrupted")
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
		e.showTable(resp.at, selected)
	}
	if !e.follow {
		return nil
	}
	ctx, stop := signal.NotifyContext(ctx, syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	e.poll(ctx, got)
	return nil
}

// showTable shows events as a table.
func (e *eventsCommand) showTable(now time.Time, selected eventList) {
	p := e.newPrinter()
	if len(selected) == 0 {
		p.printLine("nothing has happened%s", describeWindow(e.since))
		return
	}
	t := table{columns: eventColumns()}
	for _, n := range selected {
		t.addRow(eventRow(now, n.Event)...)
	}
	t.write(p)
}

// describeWindow says how far back was looked.
func describeWindow(since time.Duration) string {
	if since == 0 {
		return " that nodes remember"
	}
	return " in the last " + formatDuration(since)
}

// eventColumns are those of eventRow.
func eventColumns() []column {
	return []column{
		{title: "TIME"}, {title: "AGO"}, {title: "NODE", minWidth: 8}, {title: "EVENT"}, {title: "MOVED", right: true}, {title: "", minWidth: 20},
	}
}

// eventRow returns the row of an event.
func eventRow(now time.Time, e report.Event) []cell {
	row := newRow(human.Clock(now, e.At), formatAgo(now, e.At), e.Node, e.Kind, formatMoved(e.Moved), e.Text)
	switch e.Kind {
	case "died", "conflict", "refused", "fenced":
		row[3].style = bad
	}
	return row
}

// formatMoved returns how many targets changed hands; nothing if that is not known.
func formatMoved(n int) string {
	if n < 0 {
		return ""
	}
	return formatNumber(n)
}

// poll shows what happens from now on, each event once. A node that gives no
// answer is asked again: what happens to it is of interest.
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
		if failing = err != nil; failing {
			continue
		}
		e.showRows(resp.at, got.filterNew(known))
	}
}

// showRows shows events as they come, without knowing how wide the next are.
func (e *eventsCommand) showRows(now time.Time, selected eventList) {
	if e.json {
		writeJSONLines(e.Out, selected)
		return
	}
	p := e.newPrinter()
	for _, n := range selected {
		row := eventRow(now, n.Event)
		kind := p.applyStyle(row[3].style, sanitiseLine(fmt.Sprintf("%-9s", row[3].text)))
		p.printRaw(fmt.Sprintf("%s  %-12s  %s  %6s  %s", row[0].text, sanitiseLine(row[2].text), kind, row[4].text, sanitiseLine(row[5].text)))
	}
}

// An eventList is events, the latest last.
type eventList []rawEvent

// rawEvent is an event with the JSON that it came as.
type rawEvent struct {
	report.Event
	raw json.RawMessage
}

// UnmarshalJSON keeps the text beside what it means.
func (t *rawEvent) UnmarshalJSON(text []byte) error {
	t.raw = append(t.raw[:0], text...)
	return json.Unmarshal(text, &t.Event)
}

// An eventKey is what makes an event the same, whoever tells it.
type eventKey struct {
	at               int64 // Unix ns
	node, kind, text string
}

func (t rawEvent) key() eventKey {
	return eventKey{t.At.UnixNano(), t.Node, t.Kind, t.Text}
}

// filterRecent returns the events of the last while; of all time if that is 0.
func (c eventList) filterRecent(now time.Time, window time.Duration) eventList {
	selected := eventList{}
	for _, t := range c {
		if window == 0 || t.At.After(now.Add(-window)) {
			selected = append(selected, t)
		}
	}
	return selected
}

// filterNew returns the events that are not known, and makes them known.
func (c eventList) filterNew(known map[eventKey]bool) eventList {
	var selected eventList
	for _, t := range c {
		if !known[t.key()] {
			known[t.key()] = true
			selected = append(selected, t)
		}
	}
	return selected
}

// rawMessages returns the events as they came.
func (c eventList) rawMessages() []json.RawMessage {
	list := make([]json.RawMessage, len(c))
	for i, t := range c {
		list[i] = t.raw
	}
	return list
}

// writeJSONLines writes events one on each line, as they came.
func writeJSONLines(w io.Writer, selected eventList) {
	for _, t := range selected {
		fmt.Fprintf(w, "%s\n", t.raw)
	}
}
