// Package why follows a series or a line through the running configuration of one node, for divvy fleet why.
//
//	discovery ─► source: a new request, or the state of a log ─► copies of rules and stages ─► the endpoint's state
//
// Invariant: no item reaches a running component.
//
// Invariant: a trail has the labels of a series only as they are sent, and never the text of a line, because
// rules and stages may be there to remove secrets.
package why

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/pmezard/go-difflib/difflib"
	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/relabel"

	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/fleet/explain"
	"github.com/divvy-collector/divvy/pipeline"
	"github.com/divvy-collector/divvy/pipeline/graph"
	"github.com/divvy-collector/divvy/telemetry/selector"
	"github.com/divvy-collector/divvy/telemetry/status"
	"github.com/divvy-collector/divvy/try/plan"
	"github.com/divvy-collector/divvy/try/rules"
)

// A Node is a snapshot of a running node.
type Node struct {
	Pipeline *pipeline.Pipeline
	Model    plan.Model
	Status   fleet.Node
	View     owner.View
	Targets  []status.Target
	Logs     []status.Source
}

// timeout limits the requests and the stages of one query.
const timeout = 3 * time.Second

// Follow returns the trails of the items that a query names.
func Follow(ctx context.Context, n Node, q explain.Query) explain.Report {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	wanted, err := q.Parse()
	if err != nil {
		return explain.Report{Notes: []string{err.Error()}}
	}

	s := &search{Node: n, query: q, wanted: wanted, components: map[string]plan.Component{}}
	s.compiled = map[*rules.Rule]*relabel.Config{}
	for _, c := range n.Model.Components {
		s.components[c.ID] = c
	}

	s.followLogs(ctx)
	s.searchDiscovery()

	if addressed := s.selectByAddress(); addressed != nil {
		s.wanted = addressed
	} else {
		s.notePushed()
	}

	if len(s.wanted) > 0 && q.Line == "" {
		s.followTargets(ctx)
	}
	return s.report
}

// A search is the state of one query.
type search struct {
	Node
	query  explain.Query
	wanted selector.Selector // empty if the query is the name of a log
	report explain.Report

	components map[string]plan.Component
	compiled   map[*rules.Rule]*relabel.Config
	active     map[string][][]labels.Labels // the wanted series that each endpoint of a writer has
	delivered  []labels.Labels              // of the items that have been followed to an endpoint
}

// An item is a series or a line on its way. A copy can take another branch.
type item struct {
	explain.Trail // its Outcome, if known, applies unless a later step has a worse one

	labels      labels.Labels
	line        string
	meta        labels.Labels // of the line
	time        time.Time     // zero: the time at which it is collected
	isGuess     bool          // it lacks the labels of the query, unless a later step adds them
	isUncertain bool          // a component may have changed the labels, so later rules are not tried
	loss        string        // why the scrapes of its job lose samples
	mayCollide  bool          // the loss is that of a later rule, which gives several series the same labels

	tenant       string    // set at an endpoint; "": none, or not known
	hasOwnTenant bool      // it is not that of the endpoint
	arrived      time.Time // when it was last pushed; zero: it is collected

	target *status.Target // only for the first series of a page, whose writes are recorded
}

func newItem(lset labels.Labels, evidence explain.Evidence) item {
	t := explain.Trail{Job: lset.Get(model.JobLabel), Count: 1, Evidence: evidence}
	return item{Trail: t, labels: lset}
}

// with returns the item after a step.
func (i item) with(at explain.Step, format string, args ...any) item {
	at.Text = status.HidePasswords(fmt.Sprintf(format, args...))
	i.Steps = append(slices.Clip(i.Steps), at)
	return i
}

// withGap returns the item after a step that cannot be examined.
func (i item) withGap(at explain.Step, format string, args ...any) item {
	at.IsGap = true
	return i.with(at, format, args...)
}

// describeSelf returns the status of a fleet that has only this node.
func (s *search) describeSelf() *fleet.Status {
	return &fleet.Status{At: time.Now(), Nodes: []fleet.Node{s.Status}}
}

// at returns the place of a step: a component, or a block in it.
func (s *search) at(stage, id string, blocks ...graph.BlockIndex) explain.Step {
	return explain.Step{Stage: stage, Component: id, Position: s.Pipeline.Locate(id, blocks...)}
}

func (s *search) end(outcome explain.Outcome, i item) {
	// Without the name of a metric, only the labels that a series gains can relate it to the query.
	isUnrelated := i.isGuess && s.findValue(model.MetricNameLabel) == "" && !s.wanted.Matches(i.labels)
	if isUnrelated && outcome != explain.Unknown {
		return
	}

	i.Outcome = outcome
	i.Nodes = []string{s.Status.Name}
	s.report.Add(i.Trail)
}

// mayMatch reports whether no label contradicts the selector. The others may be added later.
func (s *search) mayMatch(lset labels.Labels) bool {
	return !slices.ContainsFunc(s.wanted, func(m *labels.Matcher) bool { return lset.Has(m.Name) && !m.Matches(lset.Get(m.Name)) })
}

// lacksLabels reports whether the selector requires labels besides the name, and lset has none of them.
func (s *search) lacksLabels(lset labels.Labels) bool {
	isOptional := func(m *labels.Matcher) bool { return m.Name == model.MetricNameLabel || m.Matches("") }
	required := slices.DeleteFunc(slices.Clone(s.wanted), isOptional)
	return len(required) > 0 && !slices.ContainsFunc(required, func(m *labels.Matcher) bool { return lset.Has(m.Name) })
}

// findValue returns the value that the selector requires of a label, or "".
func (s *search) findValue(name string) string {
	for _, m := range s.wanted {
		if m.Name == name && m.Type == labels.MatchEqual {
			return m.Value
		}
	}
	return ""
}

// describeSimilar returns a clause with the names that resemble a wanted one most, or "".
func describeSimilar(wanted string, names []string) string {
	const maxShown, minRatio = 3, 0.6 // difflib's defaults for close matches

	ratios := map[string]float64{}
	matcher := difflib.NewMatcher(nil, strings.Split(wanted, ""))
	for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
		matcher.SetSeq1(strings.Split(name, ""))
		if wanted != "" && name != wanted && (strings.Contains(name, wanted) || matcher.Ratio() >= minRatio) {
			ratios[name] = matcher.Ratio()
		}
	}
	if len(ratios) == 0 {
		return ""
	}

	byRatio := func(a, b string) int { return cmp.Or(cmp.Compare(ratios[b], ratios[a]), cmp.Compare(a, b)) }
	similar := slices.SortedFunc(maps.Keys(ratios), byRatio)
	return "; similar: " + strings.Join(similar[:min(len(similar), maxShown)], ", ")
}

func formatLabels(lset labels.Labels) string {
	rest := labels.NewBuilder(lset).Del(model.MetricNameLabel).Labels()
	return lset.Get(model.MetricNameLabel) + status.HideLabels(rest).String()
}
