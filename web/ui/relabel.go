package ui

import (
	"context"
	"net/http"
	"reflect"
	"slices"
	"strings"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/internal/snippet"
	"github.com/divvy-collector/divvy/pipeline"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/live"
	"github.com/divvy-collector/divvy/telemetry/status"
	"github.com/divvy-collector/divvy/web/ui/rules"
)

// relabelPage tries rules on labels, and shows what becomes of a series on its
// way to the receivers.
type relabelPage struct {
	Labels, Rules           string // as typed
	LabelsFault, RulesFault string // why they are not understood
	Tried                   *way   // nil: there are no rules, or no labels
	After                   []labelPair

	Input string // for stages and statements
	Steps string // that they take with Input

	Starts   []option // components that series come from
	Start    string   // the one chosen
	Arrivals []arrival
}

// An arrival is where a series ends, and how it came there.
type arrival struct {
	Component string
	URL       string // of the endpoint; "": the component has none
	Ways      []way  // through the rules before, component by component
	Dropped   bool   // by the last way
	Labels    []labelPair
}

// relabel is the model of the page to try rules. Its rules are those that were
// typed or, to begin with, those of the component "of".
func (u *UI) relabel(r *http.Request) (any, error) {
	l, all := linkOf(r), u.cfg.Pipeline.Components()
	typed := func(name string) string { return strings.ReplaceAll(l.Get(name), "\r\n", "\n") }
	p := relabelPage{Labels: typed("labels"), Rules: typed("rules"), Input: typed("input"), Start: l.Get("from")}
	for _, c := range all {
		if c.ID == l.Get("of") && p.Rules == "" {
			p.Rules = rules.Text(rules.Of(c.Arguments, "rule"))
		}
	}
	ls, err := rules.Labels(p.Labels)
	if err != nil {
		p.LabelsFault = err.Error()
	}
	if snippet.FindKind(p.Rules) != "" && u.cfg.TrySnippet != nil {
		p.trySnippet(r.Context(), u.cfg)
		p.follow(ls, all)
		return p, nil
	}
	list, err := rules.Parse(p.Rules)
	if err != nil {
		p.RulesFault = err.Error()
	}
	if !ls.IsEmpty() && len(list) > 0 {
		steps, after := rules.Apply(ls, list, model.UTF8Validation)
		w := newWay(status.Relabelling{Before: ls, Steps: steps})
		p.Tried, p.After = &w, pairs(status.HideLabels(after))
	}
	p.follow(ls, all)
	return p, nil
}

const maxSnippetBytes = 128 << 10

func (p *relabelPage) trySnippet(ctx context.Context, cfg Config) {
	var err error
	if len(p.Rules)+len(p.Labels)+len(p.Input) > maxSnippetBytes {
		p.RulesFault = "the text is too long; use divvy try on the command line"
	} else if p.Steps, err = cfg.TrySnippet(ctx, snippet.Request{Rules: p.Rules, Labels: p.Labels, Input: p.Input}); err != nil {
		p.RulesFault = err.Error()
	}
}

// follow fills in where series may come from, and where one with these labels
// goes.
func (p *relabelPage) follow(ls telemetry.Labels, all []pipeline.ComponentState) {
	p.Starts = []option{{"", "choose", p.Start == ""}}
	t := traveller{all: map[string]pipeline.ComponentState{}, by: exporters(all)}
	for _, c := range all {
		t.all[c.ID] = c
		if c.Data == live.Metrics && rules.Field(c.Arguments, "forward_to").IsValid() {
			p.Starts = append(p.Starts, option{c.ID, c.ID, c.ID == p.Start})
		}
	}
	if start, ok := t.all[p.Start]; ok && !ls.IsEmpty() {
		t.leave(start, ls, nil)
	}
	p.Arrivals = t.arrivals
}

// A traveller follows a series from component to component.
type traveller struct {
	all      map[string]pipeline.ComponentState // by ID
	by       map[any][]exporter
	arrivals []arrival
}

// Bounds of a journey.
const (
	maxStations = 32
	maxArrivals = 100
)

// leave follows a series from c to all that c sends to.
func (t *traveller) leave(c pipeline.ComponentState, ls telemetry.Labels, ways []way) {
	for _, receiver := range capsulesIn(c.Arguments)["forward_to"] {
		var next *pipeline.ComponentState
		for _, e := range t.by[receiver] {
			// A module exports what a component in it does.
			if at := t.all[e.id]; len(at.ModuleIDs) == 0 {
				next = &at
			}
		}
		if next != nil && len(ways) < maxStations && len(t.arrivals) < maxArrivals {
			t.arrive(*next, ls, slices.Clip(ways))
		}
	}
}

// arrive applies what c does to a series, and follows it on.
func (t *traveller) arrive(c pipeline.ComponentState, ls telemetry.Labels, ways []way) {
	switch c.Name {
	case "prometheus.relabel":
		w, after := through(c.ID, ls, rules.Of(c.Arguments, "rule"))
		if w.Dropped {
			t.end(arrival{Component: c.ID, Ways: append(ways, w), Dropped: true}, after)
			return
		}
		t.leave(c, after, append(ways, w))
	case "prometheus.remote_write":
		t.write(c, ls, ways)
	default:
		t.end(arrival{Component: c.ID, Ways: ways}, ls)
	}
}

// write ends at each endpoint of c.
func (t *traveller) write(c pipeline.ComponentState, ls telemetry.Labels, ways []way) {
	if external := rules.Field(c.Arguments, "external_labels"); external.Kind() == reflect.Map && external.Len() > 0 {
		before := ls
		ls = withExternal(ls, external)
		ways = append(ways, newWay(status.Relabelling{
			Component: c.ID, Before: status.HideLabels(before),
			Steps: []status.Rule{{Rule: "external_labels", Labels: status.HideLabels(ls), Kept: true}},
		}))
	}
	endpoints := rules.Field(c.Arguments, "endpoint")
	if endpoints.Kind() != reflect.Slice {
		return
	}
	for i := range endpoints.Len() {
		e := endpoints.Index(i).Interface()
		a := arrival{Component: c.ID, Ways: slices.Clip(ways)}
		if url := rules.Field(e, "url"); url.Kind() == reflect.String {
			a.URL = status.HidePasswords(url.String())
		}
		after := ls
		if list := rules.Of(e, "write_relabel_config"); len(list) > 0 {
			w, left := through(c.ID, ls, list)
			a.Ways, a.Dropped, after = append(a.Ways, w), w.Dropped, left
		}
		t.end(a, after)
	}
}

// withExternal adds the labels of a map that ls lacks.
func withExternal(ls telemetry.Labels, external reflect.Value) telemetry.Labels {
	b := labels.NewBuilder(ls)
	for name, value := range external.Seq2() {
		if ls.Get(name.String()) == "" {
			b.Set(name.String(), value.String())
		}
	}
	return b.Labels()
}

// through returns the way of a series through the rules of a component.
func through(id string, ls telemetry.Labels, list []*rules.Rule) (way, telemetry.Labels) {
	steps, after := rules.Apply(ls, list, model.LegacyValidation)
	return newWay(status.Relabelling{Component: id, Before: status.HideLabels(ls), Steps: steps}), after
}

// end notes an arrival with the labels that a series has there.
func (t *traveller) end(a arrival, ls telemetry.Labels) {
	a.Labels = pairs(status.HideLabels(ls))
	t.arrivals = append(t.arrivals, a)
}
