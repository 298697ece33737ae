package fleet

import (
	"time"

	"github.com/divvy-collector/divvy/fleet/report"
	"github.com/divvy-collector/divvy/web/ui/human"
)

// showBacklogs shows the backlogs that are stranded, held, relayed, waiting or rejected, if any.
func showBacklogs(p paper, now time.Time, backlogs []report.Backlog) {
	if len(backlogs) == 0 {
		return
	}
	t := table{columns: []column{
		{title: "BACKLOG OF", least: 10}, {title: "STATE"}, {title: "ITEMS", right: true}, {title: "SIZE", right: true},
		{title: "LAG", right: true}, {title: "COMPONENT", least: 12, tail: true}, {title: "URL", least: 16},
	}}
	for _, b := range backlogs {
		row := cells(b.Node, b.DescribeState(), b.FormatItems(), human.Bytes(b.Bytes), span(b.Lag), b.Component, b.URL)
		switch b.State {
		case report.BacklogStranded:
			row[1] = cell{row[1].text + ", seen " + ago(now, b.Seen), bad}
		case report.BacklogRejected:
			row[3].text = "-"
		}
		t.add(row...)
	}
	p.line("")
	t.write(p)
}
