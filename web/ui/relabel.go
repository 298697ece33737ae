package ui

import (
	"context"
	"fmt"
	"net/http"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/pipeline"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/live"
	"github.com/divvy-collector/divvy/telemetry/status"
	"github.com/divvy-collector/divvy/try/rules"
)

// relabelPage is the model of the Try rules page. It applies rules to labels, and traces a series
// to its receivers.
type relabelPage struct {
	Languages []ruleLanguage
	Language  string // ID of the one that the form is for

	Labels, Rules           string        // as typed
	LabelsFault, RulesFault string        // parse errors
	Tried                   *relabelTrace // nil: there are no rules, or no labels
	After                   []labelPair
	ForLoki                 []labelPair // After as loki.write sends it; nil: it renames no label

	Input     string // for stages and statements
	InputNote string // where Input comes from, or why there is none
	Steps     string // result of each stage or statement for Input

	Starts   []selectOption // components that series come from
	Start    string         // the one chosen
	Arrivals []seriesDestination

	HasMaskedInput  bool // the form has a mask in place of a secret
	HasMaskedResult bool
}

// A seriesDestination is a place where a series is delivered or dropped.
type seriesDestination struct {
	Component string
	URL       string         // of the endpoint; "": the component has none
	Ways      []relabelTrace // one trace per component on the path
	Dropped   bool           // by the last trace
	Tenant    string         // from a label; "": that of the endpoint
	Unknown   string         // why the series is not followed beyond Component
	Labels    []labelPair
}

// relabelModel returns the Try rules page.
func (u *UI) relabelModel(r *http.Request) (any, error) {
	p := u.fillForm(r)
	ls, err := rules.Labels(p.Labels)
	if err != nil {
		p.LabelsFault = err.Error()
	}

	if rules.FindKind(p.Rules) != "" && u.cfg.TrySnippet != nil {
		p.trySnippet(r.Context(), u.cfg)
		p.findMasks(u.cfg.MaskSecrets)
		return p, nil
	}

	list, err := rules.Parse(p.Rules)
	if err != nil {
		p.RulesFault = err.Error()
	}
	if !ls.IsEmpty() && len(list) > 0 {
		p.tryRules(ls, list)
	}

	p.traceSeries(ls, u.cfg.Pipeline.Components())
	p.findMasks(u.cfg.MaskSecrets)
	return p, nil
}

func (p *relabelPage) tryRules(ls telemetry.Labels, list []*rules.Rule) {
	trace, after, err := traceRules("", ls, list)
	if err != nil {
		p.RulesFault = err.Error()
		return
	}

	p.Tried = &trace
	p.After = labelPairs(status.HideLabels(after))
	if sent, renamed := rules.RenameForLoki(after); len(renamed) > 0 {
		p.ForLoki = labelPairs(status.HideLabels(sent))
	}
}

// maskedText matches the text that replaces a secret.
var maskedText = regexp.MustCompile(`\((redacted|secret)\b`)

// findMasks sets the fields that say where secrets are masked. The server applies mask to the page later.
func (p *relabelPage) findMasks(mask func([]byte) []byte) {
	p.HasMaskedInput = maskedText.MatchString(p.Labels + p.Rules + p.Input)
	p.HasMaskedResult = maskedText.Match(mask(fmt.Append(nil, p.Tried, p.Steps, p.Arrivals)))
}

// fillForm returns the page with the fields of its form. They hold what the user has entered, or the
// rules of the component in the parameter "of", or the example in the parameter "example".
func (u *UI) fillForm(r *http.Request) relabelPage {
	l := newPageURL(r)
	param := func(name string) string { return strings.ReplaceAll(l.Get(name), "\r\n", "\n") }
	form := rules.Snippet{Labels: param("labels"), Rules: param("rules"), Input: param("input")}
	if r.URL.RawQuery == "" || l.Get("example") != "" {
		form = findLanguage(l.Get("example")).example
	}

	p := relabelPage{Languages: ruleLanguages, Labels: form.Labels, Rules: form.Rules, Input: form.Input}
	p.Language = detectLanguage(p.Rules, l.Get("language"))
	p.Start = l.Get("from")

	id := l.Get("of")
	if id == "" || p.Rules != "" {
		return p
	}
	if c, ok := u.cfg.Pipeline.Component(id); ok {
		u.fillFromComponent(r.Context(), &p, c, u.cfg.Pipeline.FindKind(id).Traits)
	} else {
		p.RulesFault = fmt.Sprintf("this node has no component %q; the Components page lists them", id)
	}
	return p
}

const maxSnippetBytes = 128 << 10

func (p *relabelPage) trySnippet(ctx context.Context, cfg Config) {
	if len(p.Rules)+len(p.Labels)+len(p.Input) > maxSnippetBytes {
		p.RulesFault = "the text is too long; use divvy try on the command line"
		return
	}

	if p.Input == "" && p.InputNote != "" {
		return // the note asks for an input
	}

	var err error
	p.Steps, err = cfg.TrySnippet(ctx, rules.Snippet{Rules: p.Rules, Labels: p.Labels, Input: p.Input})
	if err != nil {
		p.RulesFault = err.Error()
	}
}

// traceSeries fills in the possible start components, and the destinations of a series with the
// labels ls.
func (p *relabelPage) traceSeries(ls telemetry.Labels, all []pipeline.ComponentState) {
	p.Starts = []selectOption{{"", "choose", p.Start == ""}}
	t := seriesTracer{all: map[string]pipeline.ComponentState{}, exports: indexExports(all)}
	for _, c := range all {
		t.all[c.ID] = c
		if c.Data == live.Metrics && rules.Field(c.Arguments, "forward_to").IsValid() {
			p.Starts = append(p.Starts, selectOption{c.ID, c.ID, c.ID == p.Start})
		}
	}

	if start, ok := t.all[p.Start]; ok && !ls.IsEmpty() {
		t.forwardFrom(start, ls, nil)
	}
	p.Arrivals = t.destinations
}

// A seriesTracer follows a series from component to component.
type seriesTracer struct {
	all          map[string]pipeline.ComponentState // by ID
	exports      map[any][]capsuleExport
	destinations []seriesDestination
}

// Limits for tracing a series.
const (
	maxHops         = 32
	maxDestinations = 100
)

// forwardFrom follows a series from c to each of its receivers.
func (t *seriesTracer) forwardFrom(c pipeline.ComponentState, ls telemetry.Labels, traces []relabelTrace) {
	for _, receiver := range capsulesIn(c.Arguments)["forward_to"] {
		var next *pipeline.ComponentState
		for _, e := range t.exports[receiver] {
			// Skip modules, which only re-export the receiver of an inner component.
			if at := t.all[e.id]; len(at.ModuleIDs) == 0 {
				next = &at
			}
		}
		if next != nil && len(traces) < maxHops && len(t.destinations) < maxDestinations {
			t.visitComponent(*next, ls, slices.Clip(traces))
		}
	}
}

// visitComponent applies the rules of c to a series, and follows the result.
func (t *seriesTracer) visitComponent(c pipeline.ComponentState, ls telemetry.Labels, traces []relabelTrace) {
	d := seriesDestination{Component: c.ID, Ways: traces}
	switch c.Name {
	case "prometheus.relabel":
		after := d.applyRules(ls, rules.Of(c.Arguments, "rule"))
		if after.IsEmpty() {
			t.addDestination(d, after)
		} else {
			t.forwardFrom(c, after, d.Ways)
		}
	case "prometheus.remote_write":
		t.visitRemoteWrite(c, ls, traces)
	case "prometheus.echo":
		t.addDestination(d, ls)
	default:
		d.Unknown = "this page cannot try " + c.Name + ", whose result depends on other data"
		t.addDestination(d, ls)
	}
}

// visitRemoteWrite adds a destination for each endpoint of c.
func (t *seriesTracer) visitRemoteWrite(c pipeline.ComponentState, ls telemetry.Labels, traces []relabelTrace) {
	if external := rules.Field(c.Arguments, "external_labels"); external.Kind() == reflect.Map && external.Len() > 0 {
		before := ls
		ls = rules.AddExternalLabels(ls, external.Interface().(map[string]string))
		traces = append(traces, newRelabelTrace(status.Relabelling{
			Component: c.ID,
			Before:    status.HideLabels(before),
			Steps:     []status.Rule{{Rule: "external_labels", Labels: status.HideLabels(ls), Kept: true}},
		}))
	}

	endpoints := rules.Field(c.Arguments, "endpoint")
	if endpoints.Kind() != reflect.Slice {
		return
	}
	for i := range endpoints.Len() {
		e := endpoints.Index(i).Interface()
		d := seriesDestination{Component: c.ID, Ways: slices.Clip(traces)}
		if url := rules.Field(e, "url"); url.Kind() == reflect.String {
			d.URL = status.HidePasswords(url.String())
		}

		after := ls
		if list := rules.Of(e, "write_relabel_config"); len(list) > 0 {
			after = d.applyRules(ls, list)
		}
		d.Tenant = after.Get(telemetry.TenantLabel)
		t.addDestination(d, labels.NewBuilder(after).Del(telemetry.TenantLabel).Labels())
	}
}

// applyRules adds the rules of d's component to the path of a series. The result is empty if the path ends there.
func (d *seriesDestination) applyRules(ls telemetry.Labels, list []*rules.Rule) telemetry.Labels {
	trace, after, err := traceRules(d.Component, ls, list)
	if err != nil {
		d.Unknown = err.Error()
	}
	d.Ways = append(d.Ways, trace)
	return after
}

// traceRules applies the rules of a component to a series, and returns the trace and the resulting
// labels.
func traceRules(id string, ls telemetry.Labels, list []*rules.Rule) (relabelTrace, telemetry.Labels, error) {
	steps, after, err := rules.Apply(ls, list)
	return newRelabelTrace(status.Relabelling{Component: id, Before: status.HideLabels(ls), Steps: steps}), after, err
}

// addDestination records a destination with the final labels of the series. Components drop a series without any.
func (t *seriesTracer) addDestination(d seriesDestination, ls telemetry.Labels) {
	d.Dropped = ls.IsEmpty() && d.Unknown == ""
	d.Labels = labelPairs(status.HideLabels(ls))
	t.destinations = append(t.destinations, d)
}
