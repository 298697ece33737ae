package ui

import (
	"slices"

	"github.com/divvy-collector/divvy/fleet"
)

// backlogRows is the number of backlogs listed by default.
const backlogRows = 12

// A backlogList is the table of backlogs that are stranded, held, relayed, waiting, rejected or abandoned.
type backlogList struct {
	Rows []fleet.Backlog
	More int    // rows that are left out
	All  string // URL of the page with all rows
}

// newBacklogList returns the table of backlogs, which is shortened unless l requests all rows.
func newBacklogList(l pageURL, backlogs []fleet.Backlog) backlogList {
	if l.Get("all") != "" || len(backlogs) <= backlogRows {
		return backlogList{Rows: backlogs}
	}
	return backlogList{backlogs[:backlogRows], len(backlogs) - backlogRows, l.With("all", "yes")}
}

// filterBacklogs returns the backlogs of a component, or all if component is "".
func filterBacklogs(backlogs []fleet.Backlog, component string) []fleet.Backlog {
	return slices.DeleteFunc(slices.Clone(backlogs), func(b fleet.Backlog) bool {
		return component != "" && b.Component != component
	})
}
