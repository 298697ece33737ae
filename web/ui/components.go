package ui

import (
	"cmp"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/pipeline"
)

// componentsPage is the list of components.
type componentsPage struct {
	Link    pageURL
	Counts  []stateCount // of all components
	Healths []selectOption
	Modules []selectOption
	Orders  []selectOption
	Rows    []componentRow
	Pager   pager
}

// A stateCount is the number of components in a state, with a link that lists them.
type stateCount struct {
	State string
	Count int
	URL   string
}

// A componentRow is a component in a list.
type componentRow struct {
	ID, Module, State, Message string
	Since                      time.Time
	Severity                   fleet.Severity // of its worst problem, if it has one
}

// rootModule stands for the root, whose ID is empty, in a query.
const rootModule = "root"

// componentRows is the page size of the component list.
const componentRows = 200

func (u *UI) componentsModel(r *http.Request) (any, error) {
	var all []componentRow
	problems := indexNestedProblems(u.listProblems(r.Context()))
	for _, c := range u.cfg.Pipeline.Components() {
		all = append(all, newComponentRow(c).addProblem(problems))
	}
	return listComponents(newPageURL(r), all), nil
}

func newComponentRow(c pipeline.ComponentState) componentRow {
	return componentRow{
		ID:      c.ID,
		Module:  cmp.Or(c.ModuleID, rootModule),
		State:   describeHealth(c),
		Message: c.Health.Message,
		Since:   cmp.Or(c.UnhealthySince, c.Health.Since),
	}
}

// States of a component on the pages.
const (
	healthyState   = "healthy"
	unhealthyState = "unhealthy" // also if it has exited, or has a problem on another node
	failingState   = "failing"   // of a box: items or scrapes fail, but no problem names the component
)

// describeHealth returns the state of a component on this node.
func describeHealth(c pipeline.ComponentState) string {
	if isUnhealthy(c) {
		return unhealthyState
	}
	return c.Health.State.String()
}

// addProblem marks a component for which, or inside which, any node reports a problem.
func (row componentRow) addProblem(problems map[string]fleet.Problem) componentRow {
	p, ok := problems[row.ID]
	if !ok {
		return row
	}

	row.Severity = p.Severity
	if row.State != unhealthyState {
		row.State = unhealthyState
		row.Message = p.Cause
		row.Since = cmp.Or(p.Since, row.Since)
	}
	return row
}

// listComponents filters, sorts and paginates the components according to l.
func listComponents(l pageURL, all []componentRow) componentsPage {
	var rows []componentRow
	var modules, states []string
	counts := map[string]int{}
	for _, row := range all {
		modules = append(modules, row.Module)
		counts[row.State]++
		if row.matchesFilters(l) {
			rows = append(rows, row)
		}
	}
	sortComponents(rows, l.Get("sort"))

	page := componentsPage{Link: l, Pager: l.newPager(componentRows, len(rows), len(all))}
	for _, state := range healthOrder {
		if counts[state] > 0 {
			states = append(states, state)
			page.Counts = append(page.Counts, stateCount{state, counts[state], l.With("health", state)})
		}
	}

	page.Rows = visibleRows(rows, page.Pager)
	page.Healths = l.selectOptions("health", "any", states)
	page.Modules = l.selectOptions("module", "any", modules)
	page.Orders = l.sortOptions("health", "id", "component", "since", "oldest change", "-since", "latest change")
	return page
}

// matchesFilters reports whether the row passes the filters of l. Every word of q must occur in its
// ID or message.
func (row componentRow) matchesFilters(l pageURL) bool {
	text := strings.ToLower(row.ID + " " + row.Message)
	for word := range strings.FieldsSeq(strings.ToLower(l.Get("q"))) {
		if !strings.Contains(text, word) {
			return false
		}
	}

	health := l.Get("health")
	matchesHealth := health == "" || health == row.State
	matchesModule := l.Get("module") == "" || l.Get("module") == row.Module
	return matchesHealth && matchesModule
}

// healthOrder lists the states, most urgent first.
var healthOrder = [...]string{unhealthyState, failingState, "unknown", healthyState}

// sortComponents sorts rows by id, since or health (the default). The prefix "-" reverses the
// order.
func sortComponents(rows []componentRow, key string) {
	key, descending := strings.CutPrefix(key, "-")
	slices.SortStableFunc(rows, func(a, b componentRow) int {
		if descending {
			a, b = b, a
		}

		byID := compareNatural(a.ID, b.ID)
		switch key {
		case "health", "":
			byState := slices.Index(healthOrder[:], a.State) - slices.Index(healthOrder[:], b.State)
			return cmp.Or(byState, rankSeverity(a.Severity)-rankSeverity(b.Severity), byID)
		case "since":
			return cmp.Or(a.Since.Compare(b.Since), byID)
		}
		return byID
	})
}
