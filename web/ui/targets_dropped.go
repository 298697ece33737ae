package ui

import (
	"cmp"
	"net/http"
	"slices"
	"strings"

	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/fleet/targets"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/selector"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// droppedRows is the page size of the list of dropped targets.
const droppedRows = 50

// maxDroppedTraces limits the traces of a request, each of which has the labels after every rule.
const maxDroppedTraces = 10_000

// droppedPage lists the targets that rules drop on this node.
type droppedPage struct {
	Link       pageURL
	Self       string
	IsPartial  bool   // discovery is shared
	Component  string // "": all
	Components []selectOption
	Rules      []ruleCount // by which they were dropped
	Rows       []relabelTrace
	Pager      pager
	Omitted    int // matches beyond maxDroppedTraces
	Silent     []fleet.Silent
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

// droppedModel returns the Dropped targets page of one component, or of all.
func (u *UI) droppedModel(r *http.Request) (any, error) {
	l := newPageURL(r)
	ids := u.relabellerIDs()
	id := l.Get("component")
	if id != "" && !slices.Contains(ids, id) {
		return nil, pageErrorf(http.StatusNotFound, "This node has no component %q that relabels targets.", id)
	}

	local := u.traceDropped(id, parseDroppedSearch(l.Get("q")))
	traces := local.traces

	var found targets.Dropped
	if peers, ok := u.cfg.Fleet.(dropFinder); ok && strings.TrimSpace(l.Get("q")) != "" {
		found = peers.FindDroppedByPeers(r.Context(), fleet.DroppedQuery{Text: l.Get("q"), Limit: droppedRows})
		ofPeers := slices.DeleteFunc(found.Targets, func(t status.Relabelling) bool { return id != "" && t.Component != id })
		traces = slices.DeleteFunc(traces, func(t status.Relabelling) bool { return peers.IsReportedByPeer(t.Before) })
		traces = append(traces, ofPeers...)
	}

	page := listDropped(l, traces)
	page.Pager.Total = max(page.Pager.Total, local.total)
	page.Omitted = local.omitted
	page.IsPartial = local.isPartial
	page.Silent = found.Silent
	page.Self = u.cfg.Self
	page.Component = id
	if len(ids) > 0 {
		page.Components = l.selectOptions("component", "all", ids)
	}
	return page, nil
}

// droppedTraces holds the matches of a search among the targets that this node drops.
type droppedTraces struct {
	traces    []status.Relabelling
	omitted   int  // further matches
	total     int  // including the targets that do not match
	isPartial bool // discovery is shared
}

// traceDropped searches the dropped targets of a component; "": of all.
func (u *UI) traceDropped(id string, matches func(telemetry.Labels) bool) (d droppedTraces) {
	matched := 0
	isWanted := func(before, after telemetry.Labels) bool {
		if before.IsEmpty() || !after.IsEmpty() {
			return after.IsEmpty() // monitors ask with empty labels whether to compute their dropped targets
		}

		d.total++
		d.isPartial = d.isPartial || before.Has(owner.PodHostLabel)
		if !matches(before) {
			return false
		}

		matched++
		return matched <= maxDroppedTraces
	}

	for other, relabeller := range u.cfg.Pipeline.ComponentsAs[component.Relabeller]() {
		if id == "" || id == other {
			d.traces = append(d.traces, relabeller.Explain(isWanted)...)
		}
	}
	d.omitted = max(0, matched-maxDroppedTraces)
	return d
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
