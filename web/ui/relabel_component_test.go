package ui

import (
	"bytes"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/grafana/alloy/syntax/alloytypes"

	"github.com/divvy-collector/divvy/pipeline"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/try/rules"
)

func TestStagesAreFilledInWithoutSecrets(t *testing.T) {
	type stage struct {
		Expression string            `alloy:"expression,attr"`
		Key        alloytypes.Secret `alloy:"key,attr"`
		Replace    []string          `alloy:"replace,attr"`
	}
	type arguments struct {
		ForwardTo []string `alloy:"forward_to,attr"`
		Stage     stage    `alloy:"stage.replace,block"`
	}
	u := partsUI(t, "")
	u.cfg.MaskSecrets = func(text []byte) []byte { return bytes.ReplaceAll(text, []byte("hush"), []byte("(masked)")) }

	var p relabelPage
	c := pipeline.ComponentState{Name: "loki.process", Arguments: arguments{Stage: stage{`"\d+"`, "typed", []string{"a hush"}}}}
	u.fillFromComponent(t.Context(), &p, c, component.HasStages)

	want := "stage.replace {\n  expression = `\"\\d+\"`\n  key = \"(secret)\"\n  replace = [\"a (masked)\"]\n}\n"
	if p.Rules != want {
		t.Errorf("got %s; want %s", p.Rules, want)
	}
	if _, _, err := rules.BuildConfig(rules.Snippet{Rules: p.Rules}); err != nil {
		t.Error(err)
	}
	if p.Input != "" || !strings.Contains(p.InputNote, "live debugging is off") {
		t.Errorf("the input is %q, because %q", p.Input, p.InputNote)
	}
}

func TestTracedLineIsSplitAfterItsLabels(t *testing.T) {
	f := func(trace, wantLabels, wantLine string) {
		t.Helper()
		if labels, line, _ := parseTracedLine(trace); labels != wantLabels || line != wantLine {
			t.Errorf("%q: labels %q, line %q", trace, labels, line)
		}
	}
	f("{} {\"a\": 1} b\n=> unchanged", "{}", `{"a": 1} b`)
	f(`{a="\"} ", b="c"} d`, `{a="\"} ", b="c"}`, "d")
	f("", "", "")
}

func TestExampleHasTheSignalOfTheStatements(t *testing.T) {
	f := func(statements, want string) {
		t.Helper()
		if got := chooseOTLPExample(statements); got != want {
			t.Errorf("%q: got %s", statements, got)
		}
	}
	f("error_mode = \"ignore\"\nlog_statements {\n}", exampleRecord)
	f("statements {\n  metric = []\n}", exampleMetric)
	f("traces {\n}", exampleSpan)
}

func TestTryRulesNamesUnknownComponent(t *testing.T) {
	model, err := partsUI(t, "").relabelModel(httptest.NewRequest("GET", "/relabel?of=nope", nil))
	if err != nil {
		t.Fatal(err)
	}
	if got := model.(relabelPage).RulesFault; !strings.Contains(got, `no component "nope"`) {
		t.Errorf("got %q", got)
	}
}
