package fleetcmd

import (
	"time"

	"github.com/divvy-collector/divvy/base/humanize"
	"github.com/divvy-collector/divvy/fleet"
)

// showBacklogs shows the backlogs that are lost, stranded, held, relayed, waiting, rejected or abandoned.
func showBacklogs(p printer, now time.Time, backlogs []fleet.Backlog) {
	if len(backlogs) == 0 {
		return
	}

	t := table{columns: []column{
		{title: "BACKLOG OF", minWidth: 10},
		{title: "STATE"},
		{title: "ITEMS", right: true},
		{title: "SIZE", right: true},
		{title: "LAG", right: true},
		{title: "COMPONENT", minWidth: 12, keepTail: true},
		{title: "URL", minWidth: 16},
	}}
	for _, b := range backlogs {
		row := newRow(b.Node, b.DescribeState(), b.FormatItems(), humanize.Bytes(b.Bytes), formatDuration(b.Lag),
			b.Component, b.URL)
		switch b.State {
		case fleet.BacklogLost, fleet.BacklogStranded:
			row[1] = cell{row[1].text + ", seen " + formatAgo(now, b.Seen), bad}
		case fleet.BacklogAbandoned:
			row[1] = cell{row[1].text, bad}
			row[6].text = "-"
		case fleet.BacklogRejected:
			row[3].text = "-"
		}
		t.addRow(row...)
	}

	p.printLine("")
	t.write(p)
}
