package ui

import (
	"cmp"
	"net/http"
	"slices"
	"strings"

	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/selector"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// droppedRows is the page size of the list of dropped targets.
const droppedRows = 50

// droppedPage lists the targets that the rules of a component drop on this node.
type droppedPage struct {
	Link       pageURL
	Self       string
	IsPartial  bool // discovery is shared
	Component  string
	Components []selectOption
	Rules      []ruleCount // by which they were dropped
	Rows       []relabelTrace
	Pager      pager
}

// A ruleCount is how many targets a rule dropped.
type ruleCount struct {
	Rule  string
	Count int
}

// relabellerIDs returns the IDs of components whose rules may drop targets.
func (u *UI) relabellerIDs() []string {
	var ids []string
	for id := range u.cfg.Pipeline.ComponentsAs[component.Relabeller]() {
		ids = append(ids, id)
	}
	return ids
}

// droppedModel returns the Dropped targets page. It defaults to the first relabelling component.
func (u *UI) droppedModel(r *http.Request) (any, error) {
	l := newPageURL(r)
	ids := u.relabellerIDs()
	id := l.Get("component")
	if id == "" && len(ids) > 0 {
		id = ids[0]
	}

	var traces []status.Relabelling
	if relabeller, ok := u.cfg.Pipeline.ComponentAs[component.Relabeller](id); ok {
		// Traces are computed for each request, and only for dropped targets.
		traces = relabeller.Explain(func(_, after telemetry.Labels) bool { return after.IsEmpty() })
	} else if id != "" {
		return nil, pageErrorf(http.StatusNotFound, "This node has no component %q that relabels targets.", id)
	}

	isPartial := slices.ContainsFunc(traces, func(t status.Relabelling) bool { return t.Before.Has(owner.PodHostLabel) })

	if peers, ok := u.cfg.Fleet.(dropFinder); ok && strings.TrimSpace(l.Get("q")) != "" {
		found := peers.FindDroppedByPeers(r.Context(), fleet.DroppedQuery{Text: l.Get("q"), Limit: droppedRows})
		ofPeers := slices.DeleteFunc(found.Targets, func(t status.Relabelling) bool { return t.Component != id })
		traces = slices.DeleteFunc(traces, func(t status.Relabelling) bool { return peers.IsReportedByPeer(t.Before) })
		traces = append(traces, ofPeers...)
	}

	page := listDropped(l, traces)
	page.IsPartial = isPartial
	page.Self = u.cfg.Self
	page.Component = id
	for _, c := range ids {
		page.Components = append(page.Components, selectOption{c, c, c == id})
	}
	return page, nil
}

// listDropped filters, sorts and paginates the traces of dropped targets according to l.
func listDropped(l pageURL, all []status.Relabelling) droppedPage {
	matches := parseDroppedSearch(l.Get("q"))

	var rows []relabelTrace
	counts := map[string]int{}
	for _, r := range all {
		trace := newRelabelTrace(r)
		if !trace.Dropped || !matches(r.Before) {
			continue
		}
		rows = append(rows, trace)
		counts[trace.By.Rule]++
	}
	slices.SortStableFunc(rows, func(a, b relabelTrace) int { return compareNatural(a.Name(), b.Name()) })

	page := droppedPage{Link: l, Pager: l.newPager(droppedRows, len(rows), len(all))}
	page.Rows = visibleRows(rows, page.Pager)

	for rule, n := range counts {
		page.Rules = append(page.Rules, ruleCount{rule, n})
	}
	slices.SortFunc(page.Rules, func(a, b ruleCount) int {
		return cmp.Or(b.Count-a.Count, strings.Compare(a.Rule, b.Rule))
	})
	return page
}

// parseDroppedSearch returns the predicate for a selector or a list of words.
func parseDroppedSearch(text string) func(telemetry.Labels) bool {
	list, err := selector.ParseForTargets(text)
	isSelector := err == nil && selector.Like(text)

	// What looks like a selector may be part of a value, such as module=http.
	return func(set telemetry.Labels) bool {
		return (isSelector && list.Matches(set)) || selector.Mentions(set, text)
	}
}
